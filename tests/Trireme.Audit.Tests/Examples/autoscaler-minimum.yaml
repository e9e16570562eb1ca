bad:
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Deployment, name: web}, maxReplicas: 5}}
good:
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 5}}
