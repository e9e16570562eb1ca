bad:
- Deployment/worker: {runsOn: [s1 crashing, s2 crashing, s3 crashing], spec: {replicas: 3}}
- Deployment/web: {runsOn: [s1, s2, nowhere pending], spec: {replicas: 3}}
- Deployment/web: {runsOn: [s1, s2 unready]}
- Deployment/web: {runsOn: [s1, s2 looping]}
- Deployment/web: {runsOn: [s1]}
- Deployment/web: {runsOn: []}
- Deployment/web: {runsOn: [s1, s2, s3 starting], status: {conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]}}
- Deployment/web: {runsOn: [s1 starting, s2 starting], status: {conditions: [{type: Available, status: "False", lastTransitionTime: "2026-05-31T22:00:00Z"}]}}
- StatefulSet/db: {runsOn: [s1 imageless], spec: {replicas: 3}}
good:
- Deployment/web: {runsOn: [s1, s2 starting]}
- Deployment/web: {runsOn: [s1, s2 leaving]}
- Deployment/web: {runsOn: [s1 recovered, s2 restarted]}
- Deployment/web: {runsOn: [s1 rebooted, s2 killed-once]}
- Deployment/web: {runsOn: [s1, nowhere gated]}
- Deployment/web: {runsOn: [], spec: {replicas: 0}}
- Deployment/web: {runsOn: [], metadata: {creationTimestamp: "2026-05-31T23:59:50Z"}}
- Deployment/web: {runsOn: [s1, s2 unready], spec: {template: {spec: {containers: [{name: c, startupProbe: {httpGet: {port: 80}, periodSeconds: 60, failureThreshold: 120}}]}}}}
- Deployment/web: {runsOn: [s1, nowhere starting pending]}
  Node/w1: {spec: {providerID: "aws:///a/i-1"}}
