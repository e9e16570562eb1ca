bad:
- Node/s2: {status: {conditions: [{type: Ready, status: Unknown}]}}
- Inventory: {isReadOnly: true}
good:
- Node/w1: {status: {conditions: [{type: Ready, status: Unknown}]}}
