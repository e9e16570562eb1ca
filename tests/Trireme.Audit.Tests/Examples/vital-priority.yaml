bad:
- Deployment/hook: {spec: {template: {spec: {priorityClassName: null}}}}
good:
- Deployment/web: {spec: {template: {spec: {priorityClassName: null}}}}
