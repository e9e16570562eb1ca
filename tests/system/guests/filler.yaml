# Fills the pool of guests-test.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: filler}
spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: filler}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
    - name: filler
      image: localhost/postgres:dev
      command: [dd, if=/dev/urandom, of=/data/fill, bs=4M, oflag=direct]
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: filler}}]
