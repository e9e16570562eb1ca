bad:
- ConfigMap/trireme-snapshots: {data: {last: '{"taken":"2026-05-31T20:00:00Z"}'}}
good:
- ConfigMap/trireme-snapshots: {data: {last: '{"taken":"2026-05-31T20:00:00Z","proved":"2026-05-31T20:00:09Z"}'}}
