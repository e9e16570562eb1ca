bad:
- Lease/s1: {spec: {renewTime: "2026-06-01T00:07:00.000000Z"}}
good:
- Lease/s1: {spec: {renewTime: "2026-06-01T00:00:09.000000Z"}}
