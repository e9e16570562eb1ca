# The workloads of tests/system/vm-test, selected by their label "step".
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: web, labels: {step: pods}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web, labels: {step: pods}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: web}}]
      containers:
        - name: web
          image: localhost/busybox:1
          command:
            - sh
            - -c
            - |
              trap 'sleep 2; cat /proc/sys/kernel/random/boot_id > /data/stopped; exit' TERM
              echo hello > /data/index.html
              httpd -f -p 8080 -h /data &
              wait
          resources: {requests: {cpu: 50m}, limits: {cpu: 500m, memory: 64Mi}}
          volumeMounts: [{name: data, mountPath: /data}]
---
apiVersion: v1
kind: Service
metadata: {name: web, labels: {step: routes}}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, labels: {step: routes}}
spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
---
# Only a child exceeds the limit. The shell would exit with 0 if it survived.
# It also shows that it is seccomp, and nothing else, that forbids unshare in the other pod.
apiVersion: v1
kind: Pod
metadata: {name: oom, labels: {step: pods}}
spec:
  restartPolicy: Never
  containers:
    - name: oom
      image: localhost/busybox:1
      command: [sh, -c, 'unshare -U sh -c "echo unconfined"; sleep 2; dd if=/dev/zero of=/dev/null bs=100M; exit 0']
      resources: {limits: {memory: 32Mi}}
      securityContext: {seccompProfile: {type: Unconfined}}
---
# Each of its processes is smaller than etcd or the API server.
apiVersion: v1
kind: Pod
metadata: {name: hog, labels: {step: hog}}
spec:
  restartPolicy: Never
  containers:
    - name: hog
      image: localhost/busybox:1
      command: [sh, -c, 'for i in $(seq 50); do dd if=/dev/zero bs=50M count=1 | sleep 1d & sleep 0.2; done; wait']
