apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  selector: {matchLabels: {app: store}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  template:
    metadata: {labels: {app: store, edition: {{ .Values.edition }} }}
    spec:
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: store}}}
      containers:
        - name: store
          image: localhost/trireme:dev
          args: [demo]
          resources: {requests: {cpu: 100m}}
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
# The number of replicas is the autoscaler's alone.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: store}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: store}
  minReplicas: 3
  maxReplicas: 3
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: store}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: store}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate-{{ .Values.edition }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade,pre-rollback"}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: migrate, image: "localhost/trireme:dev", args: [--version]}]
