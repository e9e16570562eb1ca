bad:
- Deployment/web: {runsOn: [s1, s1, s2], spec: {replicas: 3}}
  PodDisruptionBudget/web: {spec: {maxUnavailable: null, minAvailable: 2}}
- StatefulSet/db: {runsOn: [s1, w1, s2], spec: {replicas: 3}}
good:
- Deployment/web: {runsOn: [s1, s1, s2], spec: {replicas: 3}}
- StatefulSet/db: {runsOn: [s1, s2, s3], spec: {replicas: 3}}
