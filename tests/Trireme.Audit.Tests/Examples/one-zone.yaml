bad:
- Node/s2: {metadata: {labels: {topology.kubernetes.io/zone: a}}}
  Node/s3: {metadata: {labels: {topology.kubernetes.io/zone: a}}}
good:
- Node/s2: {metadata: {labels: {topology.kubernetes.io/zone: a}}}
