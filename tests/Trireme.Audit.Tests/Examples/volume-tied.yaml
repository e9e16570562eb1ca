bad:
- PersistentVolume/data: {spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [a]}]}]}}}}
- Deployment/web: {runsOn: [w1], spec: {template: {spec: {volumes: [{name: v, hostPath: {path: /srv/db}}], containers: [{name: c, volumeMounts: [{name: v, mountPath: /v}]}]}}}}
good:
- Deployment/web: {runsOn: [w1], spec: {template: {spec: {volumes: [{name: v, hostPath: {path: /var/log}}], containers: [{name: c, volumeMounts: [{name: v, mountPath: /v}]}]}}}}
- PersistentVolume/data: {spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [a, b]}]}]}}}}
