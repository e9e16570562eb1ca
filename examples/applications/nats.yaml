# Three NATS servers with JetStream. Images: nats.
apiVersion: v1
kind: ConfigMap
metadata: {name: nats}
data:
  nats.conf: |
    server_name: $POD
    http_port: 8222
    pid_file: "/tmp/nats.pid"
    lame_duck_grace_period: "10s"
    lame_duck_duration: "30s"
    jetstream { store_dir: "/data", max_file_store: 1GB }
    cluster {
      name: nats
      port: 6222
      no_advertise: true
      routes: ["nats://nats-0.nats-headless:6222", "nats://nats-1.nats-headless:6222", "nats://nats-2.nats-headless:6222"]
    }
---
apiVersion: v1
kind: Service
metadata: {name: nats}
spec:
  selector: {app: nats}
  ports: [{name: nats, port: 4222}]
---
apiVersion: v1
kind: Service
metadata: {name: nats-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nats}
  ports: [{name: cluster, port: 6222}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nats}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: nats}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nats}
spec:
  replicas: 3
  serviceName: nats-headless
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: nats}}
  template:
    metadata:
      labels: {app: nats}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: nats}}}
      terminationGracePeriodSeconds: 60
      containers:
        - name: nats
          image: localhost/nats:dev
          command: [nats-server, --config, /config/nats.conf]
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          # Lame duck mode hands over leadership, and then closes the clients' connections.
          lifecycle: {preStop: {exec: {command: [nats-server, --signal, ldm=/tmp/nats.pid]}}}
          startupProbe: {httpGet: {path: /healthz, port: 8222}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 180}
          readinessProbe: {httpGet: {path: "/healthz?js-server-only=true", port: 8222}, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: "/healthz?js-enabled-only=true", port: 8222}, periodSeconds: 30, timeoutSeconds: 5}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: nats}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
