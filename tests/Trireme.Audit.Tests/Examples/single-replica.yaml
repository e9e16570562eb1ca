bad:
- Deployment/web: {runsOn: [s1], spec: {replicas: 1}}
good:
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
- Deployment/canary: {spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
