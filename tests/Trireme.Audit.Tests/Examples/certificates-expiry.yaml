bad:
- Node/s1: {facts: {certificatesEnd: "2026-06-20T00:00:00Z"}}
good:
- Node/s1: {facts: {certificatesEnd: "2026-09-20T00:00:00Z"}}
