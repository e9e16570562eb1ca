bad:
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
- Deployment/web: {spec: {template: {spec: {volumes: [{name: v, configMap: {name: gone}}]}}}}
- Deployment/web: {spec: {template: {spec: {nodeSelector: {pool: old}}}}}
good:
- Deployment/web: {spec: {template: {spec: {volumes: [{name: v, configMap: {name: gone, optional: true}}]}}}}
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
  ServiceAccount/web: {}
- Deployment/web: {spec: {template: {spec: {nodeSelector: {pool: old}}}}}
  Node/w1: {metadata: {labels: {pool: old}}}
