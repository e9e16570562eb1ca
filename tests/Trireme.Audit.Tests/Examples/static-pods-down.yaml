bad:
- Pod/kube-apiserver: {runsOn: [s1, s2, s3 crashing]}
- Pod/kube-scheduler: {runsOn: [s1, s2, s3 looping]}
- Pod/etcd: {runsOn: [s1, s2, s3 looping]}
good:
- Pod/kube-apiserver: {runsOn: [s1 recovered, s2 restarted, s3 starting]}
- Pod/kube-scheduler: {runsOn: [s1, s2, s3 unready]}
  Node/s3: {status: {conditions: [{type: Ready, status: Unknown}]}}
