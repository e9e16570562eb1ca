bad:
- Node/w1: {status: {conditions: [{type: DiskProblem, status: "True", reason: ReadOnly}]}}
- Node/w1: {status: {conditions: [{type: RuntimeProblem, status: "True"}, {type: Ready, status: "False"}]}}
good:
- Node/w1: {status: {conditions: [{type: DiskProblem, status: "False", reason: Recovered}]}}
