bad:
- PodDisruptionBudget/web: {spec: {maxUnavailable: null}}
- PodDisruptionBudget/web: {spec: {selector: {matchLabels: {app: wep}}}}
good:
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
