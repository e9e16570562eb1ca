bad:
- Node/w1: {status: {conditions: [{type: DiskPressure, status: "True"}]}}
- Node/w1: {status: {conditions: [{type: MemoryPressure, status: "True"}]}}
- Node/w1: {status: {conditions: [{type: PIDPressure, status: "True"}]}}
- Node/w1: {status: {conditions: [{type: NetworkUnavailable, status: "True"}]}}
good:
- Node/w1: {status: {conditions: [{type: DiskPressure, status: "False"}, {type: EtcdIsVoter, status: "True"}]}}
- Node/w2: {metadata: {creationTimestamp: "2026-05-31T23:59:50Z"}, status: {conditions: [{type: NetworkUnavailable, status: "True"}]}}
