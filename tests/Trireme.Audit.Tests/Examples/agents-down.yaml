bad:
- Pod/agent: {metadata: {ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: net, uid: "1"}]}, spec: {nodeName: w1}}
- DaemonSet/node-local-dns: {runsOn: []}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3]}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3, w1 crashing]}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3, nowhere pending for-w1]}
good:
- DaemonSet/node-local-dns: {runsOn: [s1, w1], spec: {template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}}}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3, w1 leaving]}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3, w1 starting]}
- DaemonSet/node-local-dns: {runsOn: [s1, s2, s3]}
  Node/w1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}
