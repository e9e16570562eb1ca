# kube-proxy in place of the built-in Service proxy. First: trireme config set disable=service-proxy
# To switch back, add --cleanup to args, wait until it has run on every node, and delete these objects.
apiVersion: v1
kind: ServiceAccount
metadata: {name: kube-proxy, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: kube-proxy}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:node-proxier"}
subjects: [{kind: ServiceAccount, name: kube-proxy, namespace: kube-system}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-proxy}}
  # A pod that runs --cleanup never becomes ready, which would stop a gradual rollout.
  updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}
  template:
    metadata: {labels: {k8s-app: kube-proxy}}
    spec:
      serviceAccountName: kube-proxy
      priorityClassName: system-node-critical
      hostNetwork: true
      tolerations: [{operator: Exists}]
      containers:
        - name: kube-proxy
          image: registry.k8s.io/kube-proxy:v1.36.2
          command: [kube-proxy]
          args:
            - --proxy-mode=nftables
            - --hostname-override=$(NODE_NAME)
            - --detect-local-mode=NodeCIDR
            - --conntrack-max-per-core=0 # Trireme sizes the table
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            # The node's API balancer: the Service address works only once kube-proxy runs.
            - {name: KUBERNETES_SERVICE_HOST, value: 127.0.0.1}
            - {name: KUBERNETES_SERVICE_PORT, value: "7443"}
          securityContext: {privileged: true}
          readinessProbe: {httpGet: {path: /healthz, port: 10256}, periodSeconds: 2}
