bad:
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: w1}}}}}
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}}}
  Node/s1: {spec: {taints: [{key: k, effect: NoSchedule}]}}
good:
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}}}
