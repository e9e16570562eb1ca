# Three MariaDB servers in a Galera cluster. Each accepts writes. Images: mariadb.
apiVersion: v1
kind: Secret
metadata: {name: galera}
stringData: {password: only-for-a-lab}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: galera}
data:
  my.cnf: |
    [mysqld]
    datadir = /data/db
    socket = /tmp/mysql.sock
    skip_name_resolve
    innodb_log_file_size = 16M
    binlog_format = ROW
    innodb_autoinc_lock_mode = 2
    wsrep_provider = /usr/lib/galera/libgalera_smm.so
    wsrep_provider_options = "gcache.size=16M"
    wsrep_cluster_address = gcomm://galera-0.galera-headless,galera-1.galera-headless,galera-2.galera-headless
    wsrep_sst_method = rsync
  start.sh: |
    cluster_is_up() { timeout 3 bash -c ': < /dev/tcp/galera/3306' 2> /dev/null; }
    is_first_start() { [[ $HOSTNAME = galera-0 && ! -e /data/db/grastate.dat ]]; }
    stopped_last() { grep -qs 'safe_to_bootstrap: 1' /data/db/grastate.dat; }
    if [ ! -d /data/db ]; then
      rm -rf /data/new
      mariadb-install-db --defaults-file=/config/my.cnf --datadir=/data/new --skip-test-db --skip-name-resolve \
        --auth-root-socket-user=app
      printf '%s;\n' 'FLUSH PRIVILEGES' 'CREATE DATABASE shop' "GRANT ALL ON shop.* TO shop IDENTIFIED BY '$PASSWORD'" |
        mariadbd --defaults-file=/config/my.cnf --datadir=/data/new --bootstrap
      mv /data/new /data/db
    fi
    if { is_first_start || stopped_last; } && ! cluster_is_up; then set -- --wsrep-new-cluster; fi
    exec mariadbd --defaults-file=/config/my.cnf --wsrep-on --wsrep-node-address="$POD_IP" "$@"
---
apiVersion: v1
kind: Service
metadata: {name: galera}
spec:
  selector: {app: galera}
  ports: [{name: mysql, port: 3306}]
---
apiVersion: v1
kind: Service
metadata: {name: galera-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: galera}
  ports: [{name: galera, port: 4567}, {name: ist, port: 4568}, {name: sst, port: 4444}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: galera}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: galera}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: galera}
spec:
  replicas: 3
  serviceName: galera-headless
  selector: {matchLabels: {app: galera}}
  template:
    metadata:
      labels: {app: galera}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: galera}}}
      containers:
        - name: mariadb
          image: localhost/mariadb:dev
          command: [bash, -e, /config/start.sh]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: galera, key: password}}}
          resources: {requests: {cpu: 200m, memory: 256Mi}}
          # Reading a table fails outside the primary component.
          readinessProbe:
            exec: {command: [mariadb, -S, /tmp/mysql.sock, -e, SELECT 1 FROM mysql.db]}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe: {exec: {command: [mariadb, -S, /tmp/mysql.sock, -e, SELECT 1]}, initialDelaySeconds: 120, timeoutSeconds: 3}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: galera}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
