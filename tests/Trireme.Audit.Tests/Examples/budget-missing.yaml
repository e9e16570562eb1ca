bad:
- PodDisruptionBudget/web: null
good:
- PodDisruptionBudget/web: null
  Deployment/web: {spec: {replicas: 1}}
