bad:
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Deployment, name: wep}, minReplicas: 2, maxReplicas: 5}}
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 2}}
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 900}}
good:
- HorizontalPodAutoscaler/web: {spec: {scaleTargetRef: {kind: Rollout, name: wep}, minReplicas: 2, maxReplicas: 5}}
