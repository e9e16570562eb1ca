bad:
- Deployment/web: {runsOn: [s2, s2]}
- Deployment/web: {runsOn: [s1, w1]}
- Deployment/web: {runsOn: [s2, s2]}
  Deployment/green: {runsOn: [s2], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
- Deployment/web: {runsOn: [s2, w1]}
  Node/w1: {status: {conditions: [{type: Ready, status: Unknown, lastTransitionTime: "2026-05-31T23:59:00Z"}]}}
good:
- Deployment/web: {runsOn: [s1, s1, s2]}
- Deployment/web: {runsOn: [s2, s2]}
  Deployment/green: {runsOn: [s3], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
- Deployment/web: {runsOn: [s1, s2 starting]}
