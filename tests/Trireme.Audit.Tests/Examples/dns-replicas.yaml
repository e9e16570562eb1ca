bad:
- Deployment/coredns: {runsOn: [s1], spec: {replicas: 1}}
- Deployment/coredns: {runsOn: [s1, s1]}
- Deployment/coredns: {runsOn: [s1, w1]}
- Deployment/coredns: {runsOn: [], spec: {replicas: 0}}
good:
- Deployment/coredns: {runsOn: [s2, w1]}
- Deployment/coredns: {runsOn: [s1, s2 leaving, s3 starting]}
