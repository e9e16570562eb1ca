bad:
- Pod/kube-scheduler: {runsOn: [s1]}
good:
- Pod/kube-scheduler: {runsOn: [s1, s2]}
