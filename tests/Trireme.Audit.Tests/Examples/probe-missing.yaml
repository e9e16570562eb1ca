bad:
- Deployment/web: {spec: {template: {spec: {containers: [{name: c, readinessProbe: null}]}}}}
good:
- Service/web: null
  Deployment/web: {spec: {template: {spec: {containers: [{name: c, readinessProbe: null}]}}}}
