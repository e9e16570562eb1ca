# One client on each node. Neither a drain nor a failover moves them. lab.sh fills in the @NAMES@.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata:
      labels: {app: client}
    spec:
      tolerations: [{operator: Exists}]
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 0}
      containers:
        - name: client
          image: localhost/python:dev
          command: [python3, /clients/main.py, "@APPLICATION@", run]
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: INGRESS, value: "@INGRESS@"}
          resources: {requests: {cpu: 100m}}
          volumeMounts: [{name: clients, mountPath: /clients, readOnly: true}, {name: results, mountPath: /results}]
      volumes:
        - {name: clients, hostPath: {path: "@CLIENTS@", type: Directory}}
        - {name: results, hostPath: {path: "@RESULTS@", type: Directory}}
