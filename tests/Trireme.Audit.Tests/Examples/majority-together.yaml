bad:
- Deployment/web: {runsOn: [s1, s1, s2], spec: {replicas: 3}}
  PodDisruptionBudget/web: {spec: {maxUnavailable: null, minAvailable: 2}}
good:
- Deployment/web: {runsOn: [s1, s1, s2], spec: {replicas: 3}}
