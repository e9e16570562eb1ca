bad:
- PersistentVolumeClaim/data: {spec: {accessModes: [ReadWriteOnce]}}
  Deployment/files: {runsOn: [s1], spec: {replicas: 1}}
good:
- Deployment/files: {runsOn: [s1], spec: {replicas: 1}}
- PersistentVolumeClaim/data: {spec: {accessModes: [ReadWriteOnce]}}
  Deployment/files: {runsOn: [s1], spec: {replicas: 1, strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}}}
- PersistentVolumeClaim/data: {spec: {accessModes: [ReadWriteOnce]}}
  Deployment/files:
    runsOn: [s1]
    spec: {replicas: 1, template: {spec: {containers: [{name: c, volumeMounts: [{name: data, mountPath: /data, readOnly: true}]}]}}}
