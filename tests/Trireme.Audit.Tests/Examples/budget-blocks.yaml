bad:
- PodDisruptionBudget/web: {spec: {maxUnavailable: 0}}
- PodDisruptionBudget/web: {spec: {maxUnavailable: null, minAvailable: 60%}}
good:
- PodDisruptionBudget/web: {spec: {maxUnavailable: 10%}}
- Inventory: {version: v1.36.0+trireme}
  Node/*: {facts: {supportsFailover: true}}
  Namespace/kube-system: {metadata: {annotations: {trireme.dev/cluster-surge-drains: "true"}}}
  PodDisruptionBudget/web: {spec: {maxUnavailable: null, minAvailable: 2}}
