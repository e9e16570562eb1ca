# The least that runs Argo CD's controller and repo server. Its definitions here validate nothing.
{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: applications.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: Application, plural: applications}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      additionalPrinterColumns: [{name: Sync, type: string, jsonPath: .status.sync.status}, {name: Health, type: string, jsonPath: .status.health.status}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: appprojects.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: AppProject, plural: appprojects}
  versions: [{name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default, namespace: argocd}
spec: {sourceRepos: ["*"], destinations: [{server: "*", namespace: "*"}], clusterResourceWhitelist: [{group: "*", kind: "*"}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: only-for-a-lab}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: argocd}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: default, namespace: argocd}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller, namespace: argocd}
spec:
  selector: {matchLabels: {app: controller}}
  template:
    metadata: {labels: {app: controller}}
    spec:
      containers:
        - name: controller
          image: localhost/gitops:dev
          command: [argocd, --repo-server=repo:8081, --redis=repo:6379, --app-resync=10, --app-resync-jitter=0]
          env: [{name: ARGOCD_BINARY_NAME, value: argocd-application-controller}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: repo, namespace: argocd}
spec:
  selector: {matchLabels: {app: repo}}
  template:
    metadata: {labels: {app: repo}}
    spec:
      containers:
        - {name: redis, image: localhost/gitops:dev, command: [redis-server, --protected-mode, "no", --save, ""]}
        - name: repo
          image: localhost/gitops:dev
          command: [argocd, --redis=127.0.0.1:6379, --revision-cache-expiration=3s]
          env: [{name: ARGOCD_BINARY_NAME, value: argocd-repo-server}, {name: ARGOCD_GPG_ENABLED, value: "false"}]
          readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 2}
---
apiVersion: v1
kind: Service
metadata: {name: repo, namespace: argocd}
spec: {selector: {app: repo}, ports: [{name: repo, port: 8081}, {name: redis, port: 6379}]}
