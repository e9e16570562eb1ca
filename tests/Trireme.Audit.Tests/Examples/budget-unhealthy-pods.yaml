bad:
- PodDisruptionBudget/web: {spec: {unhealthyPodEvictionPolicy: null}}
good:
- PodDisruptionBudget/web: {spec: {unhealthyPodEvictionPolicy: IfHealthyBudget}}
