bad:
- Node/w1: {status: {nodeInfo: {kubeletVersion: v1.31.2}}}
good:
- Node/w1: {status: {nodeInfo: {kubeletVersion: v1.33.2}}}
