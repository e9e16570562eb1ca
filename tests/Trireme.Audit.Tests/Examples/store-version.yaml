bad:
- Pod/etcd: {spec: {containers: [{name: c, image: "etcd:3.5.1-0"}]}}
good:
- Pod/etcd: {spec: {containers: [{name: c, image: "etcd:3.5.26-0"}]}}
