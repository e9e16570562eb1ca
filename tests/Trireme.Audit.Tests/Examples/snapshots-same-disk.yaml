bad:
- Node/s1: {metadata: {labels: {node-role.kubernetes.io/etcd: "true"}, annotations: {k3s.io/node-args: '["server","--cluster-init"]'}}}
good:
- Node/s1: {metadata: {labels: {node-role.kubernetes.io/etcd: "true"}, annotations: {k3s.io/node-args: '["server","--etcd-s3","true"]'}}}
