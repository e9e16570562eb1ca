apiVersion: batch/v1
kind: Job
metadata:
  name: migrate-{{ .Values.edition }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: migrate, image: "localhost/trireme:dev", args: [--version]}]
---
# Helm removes it again: only the webhooks remember it.
apiVersion: chart.trireme.test/v1
kind: Gate
metadata:
  name: trial-{{ .Values.edition }}
  annotations: {helm.sh/hook: "post-upgrade,post-rollback", helm.sh/hook-delete-policy: hook-succeeded}
spec: {width: 1}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: farewell
  annotations: {helm.sh/hook: post-delete}
data: {edition: {{ .Values.edition }} }
