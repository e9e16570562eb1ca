bad:
- Pod/etcd: {spec: {containers: [{name: c, args: [--experimental-initial-corrupt-check=false]}]}}
good:
- Pod/etcd: {spec: {containers: [{name: c, args: [--experimental-initial-corrupt-check=true]}]}}
