bad:
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
- Deployment/web: {spec: {template: {spec: {volumes: [{name: v, configMap: {name: gone}}]}}}}
good:
- Deployment/web: {spec: {template: {spec: {volumes: [{name: v, configMap: {name: gone, optional: true}}]}}}}
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
  ServiceAccount/web: {}
