bad:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "monitors": [{"node": "s1", "inQuorum": true}, {"node": "s2", "inQuorum": true}],
        "copySets": [{"nodes": ["s1", "s2"], "wanted": 3, "needed": 2, "active": true}]}
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-05-31T23:58:00Z",
        "monitors": [{"node": "s1", "inQuorum": true}, {"node": "s2", "inQuorum": true}, {"node": "s3", "inQuorum": true}],
        "copySets": [{"nodes": ["s1", "s2", "s3"], "wanted": 3, "needed": 2, "active": true}]}
good:
- ConfigMap/trireme-storage-status:
    data:
      report: >
        {"time": "2026-06-01T00:00:00Z",
        "monitors": [{"node": "s1", "inQuorum": true}, {"node": "s2", "inQuorum": true}, {"node": "s3", "inQuorum": true}],
        "copySets": [{"nodes": ["s1", "s2", "s3"], "wanted": 3, "needed": 2, "active": true}]}
