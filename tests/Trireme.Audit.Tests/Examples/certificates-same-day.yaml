bad:
- Node/s1: {facts: {certificatesEnd: "2026-09-20T08:00:00Z"}}
  Node/s2: {facts: {certificatesEnd: "2026-09-20T09:00:00Z"}}
good:
- Node/s1: {facts: {certificatesEnd: "2026-09-20T08:00:00Z"}}
  Node/s2: {facts: {certificatesEnd: "2026-11-20T09:00:00Z"}}
