bad:
- Node/s2: {metadata: {labels: {topology.kubernetes.io/zone: a}}}
- Node/s1: {status: {nodeInfo: {bootID: x}}}
  Node/s2: {status: {nodeInfo: {bootID: x}}}
- Node/s1: {facts: {member: {disk: naa.5}}}
  Node/s2: {facts: {member: {disk: naa.5}}}
- Node/s1: {metadata: {labels: {example.org/power-feed: left}}}
  Node/s3: {metadata: {labels: {example.org/power-feed: left}}}
good:
- Node/s1: {status: {nodeInfo: {bootID: x}}}
  Node/w1: {status: {nodeInfo: {bootID: x}}}
