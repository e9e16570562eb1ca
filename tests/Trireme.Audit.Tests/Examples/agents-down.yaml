bad:
- Pod/agent: {metadata: {ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: net, uid: "1"}]}, spec: {nodeName: w1}}
good:
- DaemonSet/node-local-dns: {runsOn: [s1, w1]}
