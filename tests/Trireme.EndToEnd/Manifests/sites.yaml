# What is installed for Operators/SiteOperator.cs, into the namespace 'operator'.
apiVersion: v1
kind: Namespace
metadata: {name: operator}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: site-operator, namespace: operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: site-operator, namespace: operator}
rules:
  - {apiGroups: [operator.trireme.test], resources: [sites], verbs: [get, list, watch, update]}
  - {apiGroups: [operator.trireme.test], resources: [sites/status, sites/finalizers], verbs: [update]}
  - {apiGroups: [""], resources: [configmaps], verbs: [list, watch, create, patch]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: site-operator, namespace: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: site-operator}
subjects: [{kind: ServiceAccount, name: site-operator, namespace: operator}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.operator.trireme.test}
spec:
  group: operator.trireme.test
  scope: Namespaced
  names: {kind: Site, plural: sites}
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions: [v1]
      clientConfig:
        service: {namespace: operator, name: webhook, path: /convert}
        caBundle: CA_BUNDLE
  versions:
    - name: v1alpha1
      served: true
      storage: false
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [address]
              properties:
                address: {type: string, pattern: "^[a-z.]+:[0-9]+$"}
            status: &status
              type: object
              properties:
                observedGeneration: {type: integer}
                replica: {type: string}
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [host, port]
              properties:
                host:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations: [{rule: self == oldSelf, message: a site does not move}]
                port: {type: integer}
            status: *status
