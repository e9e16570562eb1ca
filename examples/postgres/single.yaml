# One PostgreSQL on a replicated volume. When its machine fails, it continues on another with its data.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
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
                initdb --auth=trust --data-checksums --no-sync /data/new
                sync --file-system /data
                mv /data/new $PGDATA
                sync /data
              fi
              chmod 700 $PGDATA
              exec postgres -k /tmp -c jit=off -c recovery_init_sync_method=syncfs
          resources: {requests: {cpu: 100m}}
          readinessProbe: {exec: {command: [pg_isready]}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
