bad:
- PodDisruptionBudget/web: {spec: {maxUnavailable: 0}}
- PodDisruptionBudget/web: {spec: {maxUnavailable: null, minAvailable: 60%}}
good:
- PodDisruptionBudget/web: {spec: {maxUnavailable: 10%}}
