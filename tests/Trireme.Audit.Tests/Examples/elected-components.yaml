bad:
- Pod/kube-scheduler: {runsOn: [s1]}
- Lease/kube-scheduler: {metadata: {namespace: kube-system}, spec: {renewTime: "2026-05-31T22:00:00.000000Z"}}
good:
- Pod/kube-scheduler: {runsOn: [s1, s2]}
- Lease/kube-scheduler: {metadata: {namespace: kube-system}, spec: {renewTime: "2026-05-31T23:59:30.000000Z"}}
