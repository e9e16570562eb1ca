# The volumes that eng/record-release backs up. It replaces BUSYBOX with the path of a static busybox.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: image, labels: {app: store}}
spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files, labels: {app: store}}
spec: {storageClassName: replicated, accessModes: [ReadWriteMany], resources: {requests: {storage: 16Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: local, labels: {app: store}}
spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  containers:
    - name: writer
      image: localhost/trireme:dev
      args: [demo]
      volumeMounts:
        - {name: image, mountPath: /image}
        - {name: files, mountPath: /files}
        - {name: local, mountPath: /local}
        - {name: busybox, mountPath: /busybox}
  volumes:
    - {name: image, persistentVolumeClaim: {claimName: image}}
    - {name: files, persistentVolumeClaim: {claimName: files}}
    - {name: local, persistentVolumeClaim: {claimName: local}}
    - {name: busybox, hostPath: {path: BUSYBOX, type: File}}
