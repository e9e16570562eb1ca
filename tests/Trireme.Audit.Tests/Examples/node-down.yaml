bad:
- Node/w1: {status: {conditions: [{type: Ready, status: Unknown}]}}
- Node/w1: {spec: {unschedulable: true}}
good:
- Node/w1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}
