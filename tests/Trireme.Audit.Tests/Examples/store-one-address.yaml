bad:
- Pod/kube-apiserver: {spec: {containers: [{name: c, args: ["--etcd-servers=https://192.0.2.1:2379"]}]}}
good:
- Pod/kube-apiserver: {spec: {containers: [{name: c, args: ["--etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379"]}]}}
