bad:
- EndpointSlice/kubernetes: {endpoints: [{addresses: [192.0.2.1]}]}
good:
- EndpointSlice/kubernetes: {endpoints: [{addresses: [192.0.2.100]}]}
