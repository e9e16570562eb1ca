bad:
- Pod/etcd: {spec: {containers: [{name: c, args: [--force-new-cluster]}]}}
- Pod/kube-scheduler: {spec: {containers: [{name: c, args: [--leader-elect=false]}]}}
good:
- Pod/kube-scheduler: {spec: {containers: [{name: c, args: [--leader-elect=true]}]}}
