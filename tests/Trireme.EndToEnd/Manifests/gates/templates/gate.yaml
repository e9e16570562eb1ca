apiVersion: chart.trireme.test/v1
kind: Gate
metadata: {name: main}
spec: {width: {{ .Values.width }} }
