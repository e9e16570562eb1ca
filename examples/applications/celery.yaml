# Three Celery workers with long tasks, one beat, and Redis as their broker. Images: python, redis.
apiVersion: v1
kind: ConfigMap
metadata: {name: celery}
data:
  tasks.py: |
    import os
    import time
    import urllib.request

    from celery import Celery

    app = Celery("tasks", broker="redis://broker")
    app.conf.update(
        # The task of a worker that dies runs again after the visibility timeout, which must exceed the longest task.
        task_acks_late=True,
        worker_prefetch_multiplier=1,
        broker_transport_options={"visibility_timeout": 45, "socket_timeout": 5, "socket_connect_timeout": 5},
        beat_schedule={"tick": {"task": "tasks.tick", "schedule": 2}},
    )

    def notify(text: str) -> None:
        """Stands for an effect outside the cluster, such as a mail."""
        print(text)
        if url := os.environ.get("WEBHOOK"):
            urllib.request.urlopen(url, text.encode(), timeout=10).close()

    @app.task
    def work(item: str, seconds: float) -> None:
        time.sleep(seconds)
        notify(item)

    @app.task
    def tick() -> None:
        notify(f"beat-{tick.request.id}")
---
apiVersion: v1
kind: Service
metadata: {name: broker}
spec:
  selector: {app: broker}
  ports: [{name: redis, port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: broker}
spec:
  serviceName: broker
  selector: {matchLabels: {app: broker}}
  template:
    metadata:
      labels: {app: broker}
    spec:
      containers:
        - name: redis
          image: localhost/redis:dev
          command: [redis-server, --dir, /data, --appendonly, "yes", --protected-mode, "no"]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          readinessProbe: {exec: {command: [redis-cli, -e, ping]}, periodSeconds: 5, failureThreshold: 5}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: worker}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: worker}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  replicas: 3
  selector: {matchLabels: {app: worker}}
  template:
    metadata:
      labels: {app: worker}
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: worker}}}
      # After SIGTERM a worker finishes its running tasks.
      terminationGracePeriodSeconds: 30
      containers:
        - name: worker
          image: localhost/python:dev
          workingDir: /app
          command: [python3, -m, celery, -A, tasks, worker]
          args: [--concurrency=6, --without-gossip, --without-mingle, --without-heartbeat]
          envFrom: [{configMapRef: {name: webhook, optional: true}}]
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          livenessProbe:
            exec: {command: [sh, -c, 'python3 -m celery -A tasks inspect ping -t 10 -d "celery@$HOSTNAME"']}
            initialDelaySeconds: 120
            periodSeconds: 60
            timeoutSeconds: 60
          volumeMounts: [{name: app, mountPath: /app}]
      volumes: [{name: app, configMap: {name: celery}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: beat}
spec:
  replicas: 1
  # Two beats would send every periodic task twice.
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector: {matchLabels: {app: beat}}
  template:
    metadata:
      labels: {app: beat}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: broker}}}
      containers:
        - name: beat
          image: localhost/python:dev
          workingDir: /app
          command: [python3, -m, celery, -A, tasks, beat, --schedule=/tmp/schedule]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          volumeMounts: [{name: app, mountPath: /app}]
      volumes: [{name: app, configMap: {name: celery}}]
