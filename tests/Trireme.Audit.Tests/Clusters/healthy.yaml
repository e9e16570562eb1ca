# Ordinary days, as changes of sound.yaml: nothing is said of them from a warning on.
in the middle of a rollout:
  Deployment/web: {runsOn: [s1 leaving, s2, s3, w1 starting], status: {conditions: [{type: Progressing, status: "True", reason: ReplicaSetUpdated}]}}
cluster DNS and the webhook are replaced one by one:
  Deployment/coredns: {runsOn: [s1, s2 leaving, s3 starting]}
  Deployment/hook: {runsOn: [s1, s2 starting]}
a StatefulSet is between two pods:
  StatefulSet/db: {runsOn: [s1, s2 leaving], spec: {replicas: 2}}
a StatefulSet starts its pods in order:
  StatefulSet/db: {runsOn: [s1, s2 starting], spec: {replicas: 5}}
Jobs have ended, well and badly, and one is trying again:
  Pod/done: {metadata: {ownerReferences: [{apiVersion: batch/v1, kind: Job, name: a, uid: "1"}]}, spec: {nodeName: w1, restartPolicy: Never}, status: {phase: Succeeded}}
  Pod/failed: {metadata: {ownerReferences: [{apiVersion: batch/v1, kind: Job, name: b, uid: "2"}]}, spec: {nodeName: w1, restartPolicy: Never}, status: {phase: Failed}}
  Pod/trying:
    metadata: {ownerReferences: [{apiVersion: batch/v1, kind: Job, name: c, uid: "3"}]}
    spec: {nodeName: w1, restartPolicy: OnFailure}
    status: {phase: Running, containerStatuses: [{name: c, restartCount: 3, state: {waiting: {reason: CrashLoopBackOff}}}]}
scaled to zero:
  Deployment/web: {runsOn: [s1 leaving], spec: {replicas: 0}}
evicted pods lie about, and old crashes are still counted:
  Deployment/web: {runsOn: [s1 recovered, s2 rebooted, w1 evicted, w1 evicted]}
a node joins:
  Node/w2: {metadata: {creationTimestamp: "2026-05-31T23:59:50Z"}, status: {conditions: [{type: Ready, status: "False"}]}}
one node is drained:
  Node/w1: {spec: {unschedulable: true}}
a canary runs beside the others:
  Deployment/canary: {runsOn: [s1], spec: {replicas: 1, template: {metadata: {labels: {app: web}}}}}
one replica in each zone, strictly:
  Deployment/web:
    runsOn: [s1, s2, s3]
    spec:
      replicas: 3
      template: {spec: {topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]}}
three servers of Trireme, just after things were killed:
  Inventory: {version: v1.36.0+trireme}
  Node/s1: {facts: {members: [{machine: s1, isHealthy: true}, {machine: s2, isHealthy: true}, {machine: s3, isHealthy: true}]}}
  Node/w1: null
  Pod/etcd: null
  Pod/kube-apiserver: null
  Pod/kube-scheduler: null
  DaemonSet/node-local-dns: null
  Lease/kube-scheduler: {metadata: {namespace: kube-system}, spec: {renewTime: "2026-05-31T23:59:40.000000Z"}}
  PodDisruptionBudget/coredns: {spec: {maxUnavailable: null, minAvailable: 1}}
  Deployment/coredns:
    runsOn: [s1 restarted, s2 rebooted, s3 killed-once]
    spec:
      replicas: 3
      strategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}
      template: {spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: coredns}}}]}}}}
a replica of cluster DNS waits for a machine to come:
  Deployment/coredns:
    runsOn: [s1, s2, s3, w1, nowhere pending]
    status: {conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]}
    spec:
      replicas: 5
      strategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}
      template: {spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: coredns}}}]}}}}
a worker has one replica, and a Service for its metrics:
  Deployment/worker: {runsOn: [w1], spec: {replicas: 1}}
  Service/worker: {spec: {ports: [{port: 80, name: http-metrics}]}}
