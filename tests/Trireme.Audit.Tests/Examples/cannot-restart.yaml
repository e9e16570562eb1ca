bad:
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
good:
- Deployment/web: {spec: {template: {spec: {serviceAccountName: web}}}}
  ServiceAccount/web: {}
