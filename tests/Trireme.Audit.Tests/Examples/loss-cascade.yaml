bad:
- Deployment/web: {runsOn: [w1, w1]}
  Deployment/hook: {runsOn: [w1, w1], spec: {template: {spec: {containers: [{name: c, image: "web.example.org/hook:1"}]}}}}
- Deployment/web: {runsOn: [w1, s2]}
  Deployment/hook: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: w1}}}}}
good:
- Deployment/web: {runsOn: [w1, w1]}
  Deployment/hook: {runsOn: [w1, w1]}
