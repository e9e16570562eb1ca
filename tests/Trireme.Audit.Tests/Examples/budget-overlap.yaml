bad:
- PodDisruptionBudget/all: {spec: {selector: {}, maxUnavailable: 1}}
good:
- PodDisruptionBudget/none: {spec: {maxUnavailable: 1}}
