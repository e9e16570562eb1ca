# A pod with a claim that any node can mount.
apiVersion: v1
kind: PersistentVolume
metadata: {name: writer}
spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /run/containerd/writer, type: DirectoryOrCreate}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: writer}
spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: writer}}]
      containers: [{name: writer, image: "registry.test/writer:1", command: [/busybox, sleep, 1d], volumeMounts: [{name: data, mountPath: /data}]}]
