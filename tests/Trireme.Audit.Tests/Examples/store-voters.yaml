bad:
- Pod/etcd: {runsOn: [s1]}
- Pod/etcd: {runsOn: [s1, s2]}
- Pod/etcd: {runsOn: [s1, s2, s3, w1]}
- Pod/etcd: null
  Node/s2: null
  Node/s3: null
  Node/s1: {metadata: {annotations: {k3s.io/node-args: '["server"]'}}}
good:
- Pod/etcd: null
  Node/s2: null
  Node/s3: null
  Node/s1: {metadata: {annotations: {k3s.io/node-args: '["server","--datastore-endpoint","***"]'}}}
- Node/s1: {facts: {members: [{machine: s1, isHealthy: true}, {machine: s2, isHealthy: true}, {machine: witness, isHealthy: true}]}}
