bad:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "usage": {"usedBytes": 1, "availableBytes": 1, "percent": 70, "limitPercent": 90}}
good:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "usage": {"usedBytes": 1, "availableBytes": 1, "percent": 69, "limitPercent": 90}}
