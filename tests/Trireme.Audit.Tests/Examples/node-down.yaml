bad:
- Node/w1: {status: {conditions: [{type: Ready, status: Unknown}]}}
- Node/w1: {spec: {unschedulable: true}}
good:
- Node/w1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}
- Node/w2: {metadata: {creationTimestamp: "2026-05-31T23:59:50Z"}, status: {conditions: [{type: Ready, status: "False"}]}}
