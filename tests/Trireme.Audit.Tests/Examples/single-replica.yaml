bad:
- Deployment/web: {runsOn: [s1], spec: {replicas: 1}}
- Deployment/web: {runsOn: [w1], spec: {replicas: 1}}
  Deployment/green: {runsOn: [w1], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
- Deployment/web: {runsOn: [w1], spec: {replicas: 1}}
  Deployment/green: {runsOn: [s1], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
- Deployment/web: {runsOn: [w1], spec: {replicas: 1}}
  Deployment/green: {runsOn: [s2 crashing], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
good:
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
- Deployment/canary: {spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
- Deployment/web: {runsOn: [w1], spec: {replicas: 1}}
  Deployment/green: {runsOn: [s2], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
