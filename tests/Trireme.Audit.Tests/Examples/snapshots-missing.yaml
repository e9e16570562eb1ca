bad:
- CronJob/etcd-backup: {spec: {suspend: true}}
- CronJob/etcd-backup: null
  Node/s1: {facts: {snapshots: {intervalHours: 0, isOnStoreDisk: false}}}
- Inventory: {version: v1.36.0+trireme}
  Node/s1: {facts: {snapshots: {intervalHours: 6, isOnStoreDisk: false}}}
  ConfigMap/trireme-snapshots: {data: {last: '{"taken":"2026-05-01T00:00:00Z"}'}}
- CronJob/etcd-backup: {status: {lastSuccessfulTime: "2025-07-01T00:00:00Z"}}
good:
- Inventory: {version: v1.36.0+trireme}
  Node/s1: {facts: {snapshots: {intervalHours: 6, isOnStoreDisk: false}}}
  ConfigMap/trireme-snapshots: {data: {last: '{"taken":"2026-05-31T20:00:00Z"}'}}
