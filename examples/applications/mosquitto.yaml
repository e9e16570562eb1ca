# One Mosquitto broker, with its sessions on a replicated volume. Images: mosquitto.
apiVersion: v1
kind: ConfigMap
metadata: {name: mosquitto}
data:
  mosquitto.conf: |
    listener 1883
    allow_anonymous true
    persistence true
    persistence_location /data/
    # A failover loses what is only in memory. By default, Mosquitto saves every 30 minutes.
    autosave_interval 1
    max_queued_messages 10000
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: mosquitto}
spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: mosquitto}
spec:
  selector: {app: mosquitto}
  ports: [{name: mqtt, port: 1883}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mosquitto}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: mosquitto}}
  template:
    metadata:
      labels: {app: mosquitto}
    spec:
      containers:
        - name: mosquitto
          image: localhost/mosquitto:dev
          command: [mosquitto, -c, /config/mosquitto.conf]
          resources: {requests: {cpu: 100m, memory: 32Mi}}
          readinessProbe: {tcpSocket: {port: 1883}, periodSeconds: 2}
          livenessProbe: {tcpSocket: {port: 1883}}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: mosquitto}}
        - {name: config, configMap: {name: mosquitto}}
