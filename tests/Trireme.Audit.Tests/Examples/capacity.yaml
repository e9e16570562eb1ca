bad:
- Deployment/web: {runsOn: [s1, s2, s3, w1], spec: {replicas: 4, template: {spec: {containers: [{name: c, resources: {requests: {memory: 5Gi}}}]}}}}
- Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}, nodeTaintsPolicy: Honor}]
          containers: [{name: c, resources: {requests: {memory: 2Gi}}}]
  Node/w1: {status: {allocatable: {memory: 1Gi}}}
good:
- Deployment/web: {runsOn: [s1, s2, s3, w1], spec: {replicas: 4, template: {spec: {containers: [{name: c, resources: {requests: {memory: 3Gi}}}]}}}}
- Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template:
        spec:
          topologySpreadConstraints: null
          containers: [{name: c, resources: {requests: {memory: 2Gi}}}]
  Node/w1: {status: {allocatable: {memory: 1Gi}}}
