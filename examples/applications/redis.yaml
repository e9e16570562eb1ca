# Three Redis servers, each with a Sentinel. Clients ask the Service 'redis' for the master of 'main'. Images: redis.
apiVersion: v1
kind: ConfigMap
metadata: {name: redis}
data:
  common.sh: |
    self=$(hostname -f)
    master_from() { timeout 3 redis-cli -h "$1" -p 26379 sentinel get-master-addr-by-name main | head -n 1 | grep '^redis-'; }
    saved_master() { grep -s '^sentinel monitor' /data/sentinel.conf | cut -d' ' -f4 | grep .; }
    find_master() { master_from redis || master_from redis || saved_master || echo "redis-0.${self#*.}"; }
  redis.sh: |
    . /config/common.sh
    master=$(find_master)
    [ "$master" = "$self" ] || set -- --replicaof "$master" 6379
    exec redis-server --dir /data --appendonly yes --protected-mode no --replica-announce-ip "$self" \
      --min-replicas-to-write 1 --min-replicas-max-lag 5 --repl-diskless-sync-delay 0 "$@"
  sentinel.sh: |
    . /config/common.sh
    master=$(find_master)
    # Sentinel exits if the name does not resolve yet.
    until timeout 3 redis-cli -h "$master" ping; do sleep 1; master=$(find_master); done
    cat > /data/sentinel.conf << END
    sentinel myid $(echo "$self" | sha1sum | cut -c1-40)
    sentinel resolve-hostnames yes
    sentinel announce-hostnames yes
    sentinel announce-ip $self
    sentinel monitor main $master 6379 2
    sentinel down-after-milliseconds main 10000
    sentinel failover-timeout main 18000
    END
    exec redis-server /data/sentinel.conf --sentinel
  # Both containers of a master stay until another pod has taken over.
  pre-stop.sh: |
    . /config/common.sh
    while [ "$(master_from 127.0.0.1)" = "$self" ]; do
      if [ "$1" = redis ]; then
        redis-cli client pause 5000 write
        redis-cli -p 26379 sentinel failover main
      fi
      sleep 2
    done
---
apiVersion: v1
kind: Service
metadata: {name: redis}
spec:
  selector: {app: redis}
  ports: [{name: sentinel, port: 26379}]
---
apiVersion: v1
kind: Service
metadata: {name: redis-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redis}
  ports: [{name: redis, port: 6379}, {name: sentinel, port: 26379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: redis}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: redis}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis}
spec:
  replicas: 3
  serviceName: redis-headless
  selector: {matchLabels: {app: redis}}
  template:
    metadata:
      labels: {app: redis}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: redis}}}
      containers:
        - name: redis
          image: localhost/redis:dev
          command: [sh, /config/redis.sh]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          lifecycle: {preStop: {exec: {command: [sh, /config/pre-stop.sh, redis]}}}
          readinessProbe:
            exec: {command: [redis-cli, -e, -p, "6379", ping]}
            initialDelaySeconds: 5
            periodSeconds: 5
            failureThreshold: 5
          livenessProbe:
            exec: {command: [redis-cli, -p, "6379", ping]}
            initialDelaySeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
        - name: sentinel
          image: localhost/redis:dev
          command: [sh, /config/sentinel.sh]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          lifecycle: {preStop: {exec: {command: [sh, /config/pre-stop.sh, sentinel]}}}
          readinessProbe:
            exec: {command: [redis-cli, -e, -p, "26379", ping]}
            initialDelaySeconds: 5
            periodSeconds: 5
            failureThreshold: 5
          livenessProbe:
            exec: {command: [redis-cli, -p, "26379", ping]}
            initialDelaySeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: redis}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
