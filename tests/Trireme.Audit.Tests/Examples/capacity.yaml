bad:
- Deployment/web: {runsOn: [s1, s2, s3, w1], spec: {replicas: 4, template: {spec: {containers: [{name: c, resources: {requests: {memory: 5Gi}}}]}}}}
good:
- Deployment/web: {runsOn: [s1, s2, s3, w1], spec: {replicas: 4, template: {spec: {containers: [{name: c, resources: {requests: {memory: 3Gi}}}]}}}}
