bad:
- Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]
- Deployment/web:
    runsOn: [s1, s2, s3, w1]
    spec:
      replicas: 4
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]
good:
- Deployment/web:
    runsOn: [s1, s2]
    spec:
      replicas: 2
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]
- Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}, nodeTaintsPolicy: Honor}]
- Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}, minDomains: 3}]
- Deployment/web:
    runsOn: [s1, s2]
    spec:
      replicas: 2
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]
