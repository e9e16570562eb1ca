bad:
- Node/w1: {metadata: {labels: {eks.amazonaws.com/capacityType: SPOT}}}
- Node/w1: {metadata: {labels: {karpenter.sh/nodepool: a}}}
  Deployment/web: {runsOn: [w1], spec: {template: {spec: {nodeSelector: {karpenter.sh/nodepool: a}, containers: [{name: c, image: "karpenter:1"}]}}}}
good:
- Node/w1: {metadata: {labels: {eks.amazonaws.com/capacityType: SPOT}}}
  Node/w2: {}
