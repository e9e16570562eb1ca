# Three RabbitMQ nodes for quorum queues. They find each other through the Kubernetes API. Images: rabbitmq.
apiVersion: v1
kind: Secret
metadata: {name: rabbitmq}
stringData: {password: only-for-a-lab}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rabbitmq}
data:
  enabled_plugins: |
    [rabbitmq_peer_discovery_k8s].
  rabbitmq.conf: |
    cluster_formation.peer_discovery_backend = rabbit_peer_discovery_k8s
    cluster_formation.k8s.host = kubernetes.default.svc.cluster.local
    cluster_formation.k8s.address_type = hostname
    cluster_formation.k8s.service_name = rabbitmq-headless
    cluster_formation.node_cleanup.only_log_warning = true
    cluster_partition_handling = autoheal
    default_user = app
  start.sh: |
    umask 077
    echo "$PASSWORD" > "$HOME/.erlang.cookie"
    cat /config/rabbitmq.conf - > "$RABBITMQ_CONFIG_FILE" << END
    cluster_formation.k8s.hostname_suffix = .${RABBITMQ_NODENAME#*.}
    default_pass = $PASSWORD
    END
    exec rabbitmq-server
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: rabbitmq}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: rabbitmq}
rules:
  - {apiGroups: [""], resources: [endpoints], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: rabbitmq}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rabbitmq}
subjects: [{kind: ServiceAccount, name: rabbitmq}]
---
apiVersion: v1
kind: Service
metadata: {name: rabbitmq}
spec:
  selector: {app: rabbitmq}
  ports: [{name: amqp, port: 5672}]
---
apiVersion: v1
kind: Service
metadata: {name: rabbitmq-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rabbitmq}
  ports: [{name: epmd, port: 4369}, {name: distribution, port: 25672}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rabbitmq}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: rabbitmq}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rabbitmq}
spec:
  replicas: 3
  serviceName: rabbitmq-headless
  # After all have stopped, a node waits for its peers before it becomes ready.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: rabbitmq}}
  template:
    metadata:
      labels: {app: rabbitmq}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: rabbitmq}}}
      serviceAccountName: rabbitmq
      terminationGracePeriodSeconds: 120
      enableServiceLinks: false
      containers:
        - name: rabbitmq
          image: localhost/rabbitmq:dev
          command: [sh, /config/start.sh]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: rabbitmq, key: password}}}
            - {name: RABBITMQ_NODENAME, value: rabbit@$(POD).rabbitmq-headless.$(NAMESPACE).svc.cluster.local}
            - {name: RABBITMQ_USE_LONGNAME, value: "true"}
            - {name: RABBITMQ_CONFIG_FILE, value: /tmp/rabbitmq.conf}
            - {name: RABBITMQ_ENABLED_PLUGINS_FILE, value: /config/enabled_plugins}
            - {name: RABBITMQ_MNESIA_BASE, value: /data}
            - {name: RABBITMQ_LOG_BASE, value: /tmp}
            - {name: RABBITMQ_LOGS, value: "-"}
            - {name: ERL_MAX_PORTS, value: "4096"}
            - {name: ELIXIR_ERL_OPTIONS, value: +fnu}
          resources: {requests: {cpu: 200m, memory: 256Mi}}
          lifecycle: {preStop: {exec: {command: [rabbitmqctl, stop_app]}}}
          # Debian 12's version can hang while it rejoins its peers, and still answers pings: rabbitmq/rabbitmq-server#6034.
          startupProbe: {tcpSocket: {port: 5672}, periodSeconds: 5, failureThreshold: 18, terminationGracePeriodSeconds: 5}
          readinessProbe: {tcpSocket: {port: 5672}, initialDelaySeconds: 10, periodSeconds: 5}
          livenessProbe:
            exec: {command: [rabbitmq-diagnostics, -q, ping]}
            initialDelaySeconds: 120
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 6
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: rabbitmq}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
