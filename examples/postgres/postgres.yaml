# PostgreSQL on three machines. Patroni elects its leader through the API, and the Service 'db' leads to it. A commit is acknowledged when a second machine has it.
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: only-for-a-lab}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: db}
data:
  patroni.yaml: |
    scope: db
    kubernetes: {use_endpoints: true, labels: {app: db}, leader_label_value: master, ports: [{name: sql, port: 5432}]}
    restapi: {listen: "0.0.0.0:8008"}
    bootstrap:
      dcs:
        ttl: 20
        loop_wait: 2
        retry_timeout: 8
        synchronous_mode: true
        synchronous_mode_strict: true
        postgresql: {use_pg_rewind: true, parameters: {wal_sender_timeout: 10s, wal_receiver_timeout: 10s}}
      initdb: [{encoding: UTF8}, data-checksums]
    postgresql:
      listen: "0.0.0.0:5432"
      data_dir: /data/postgres
      basebackup: {checkpoint: fast}
      # A former leader that cannot be rewound copies the new one, instead of waiting for a person.
      remove_data_directory_on_rewind_failure: true
      parameters: {unix_socket_directories: /tmp}
      authentication: {superuser: {username: postgres}, replication: {username: standby}}
      pg_hba: [host all all all scram-sha-256, host replication standby all scram-sha-256]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: db}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: db}
rules:
  - {apiGroups: [""], resources: [endpoints], verbs: [get, list, watch, create, patch, update]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, patch]}
  - {apiGroups: [""], resources: [services], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: db}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: db}
subjects: [{kind: ServiceAccount, name: db}]
---
# No selector: the leader writes its own address into the Endpoints.
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  ports: [{name: sql, port: 5432}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: db}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: db}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  template:
    metadata:
      labels: {app: db, cluster-name: db}
    spec:
      serviceAccountName: db
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}
      containers:
        - name: postgres
          image: localhost/postgres:dev
          command: [patroni, /config/patroni.yaml]
          env:
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PATRONI_KUBERNETES_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):8008"}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):5432"}
            - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
            - {name: PATRONI_SUPERUSER_PASSWORD, value: $(PGPASSWORD)}
            - {name: PATRONI_REPLICATION_PASSWORD, value: $(PGPASSWORD)}
            - {name: PGCONNECT_TIMEOUT, value: "3"}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          readinessProbe: {httpGet: {path: /readiness, port: 8008}, periodSeconds: 2, timeoutSeconds: 3}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: db}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
