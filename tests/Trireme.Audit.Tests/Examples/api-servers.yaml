bad:
- EndpointSlice/kubernetes: {endpoints: [{addresses: [192.0.2.1]}]}
- EndpointSlice/kubernetes: {endpoints: [{addresses: [192.0.2.100]}]}
  Pod/kube-apiserver: {runsOn: [s1, s2 crashing, s3 crashing]}
good:
- EndpointSlice/kubernetes: {endpoints: [{addresses: [192.0.2.100]}]}
