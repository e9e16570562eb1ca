# One PostgreSQL for the shop example, on a replicated volume. It prefers the node of the other one, so a fault hits both.
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: unused}}
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 5432}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, namespaceSelector: {}, labelSelector: {matchLabels: {app: db}}}
      containers:
        - name: postgres
          image: localhost/postgres:dev
          env: [{name: PGDATA, value: /data/postgres}, {name: PGHOST, value: /tmp}]
          command:
            - sh
            - -ec
            - |
              if [ ! -e $PGDATA ]; then
                rm -rf /data/new
                initdb --auth=trust --data-checksums --no-sync --wal-segsize=1 /data/new
                echo 'host all all all trust' >> /data/new/pg_hba.conf
                sync --file-system /data
                mv /data/new $PGDATA
                sync /data
              fi
              chmod 700 $PGDATA
              exec postgres -h '*' -k /tmp -c jit=off -c recovery_init_sync_method=syncfs
          lifecycle: {preStop: {exec: {command: [pg_ctl, stop, --mode=fast, --no-wait]}}}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: replicated, accessModes: [ACCESS-MODE], resources: {requests: {storage: 1Gi}}}
