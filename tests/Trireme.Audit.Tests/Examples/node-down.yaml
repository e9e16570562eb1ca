bad:
- Node/w1: {status: {conditions: [{type: Ready, status: Unknown}]}}
good:
- Node/w1: {spec: {unschedulable: true}}
