bad:
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: w1}}}}}
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}}}
  Node/s1: {spec: {taints: [{key: k, effect: NoSchedule}]}}
- Deployment/web:
    runsOn: [w1, w1]
    spec:
      replicas: 2
      template:
        spec:
          topologySpreadConstraints: [{topologyKey: example.org/shelf, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]
  Node/w1: {metadata: {labels: {example.org/shelf: top}}}
good:
- Deployment/web: {runsOn: [w1, w1], spec: {template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}}}
