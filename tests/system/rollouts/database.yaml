apiVersion: apps/v1
kind: Deployment
metadata: {name: database}
spec:
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [server-3]}]}}
      volumes: [{name: app, configMap: {name: web}}]
      containers:
        - name: database
          image: localhost/postgres:dev
          command: [python3, /app/app.py]
          env: [{name: MODE, value: slow}]
          volumeMounts: [{name: app, mountPath: /app}]
          readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
---
{apiVersion: v1, kind: Service, metadata: {name: database}, spec: {selector: {app: database}, ports: [{port: 8080}]}}
