bad:
- Node/s1: {facts: {member: {quotaPercent: 85}}}
- Inventory: {storeBytes: 2000000000}
good:
- Inventory: {storeBytes: 2000000000}
  Pod/etcd: {spec: {containers: [{name: c, args: [--quota-backend-bytes=8000000000]}]}}
