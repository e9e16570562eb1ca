bad:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "orphans": [{"handle": "rbd/a", "bytes": 1}]}
good:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "orphans": []}
