# The applications of tests/system/ageing.
# shellcheck shell=bash disable=SC2154
image=localhost/ageing:1

get() { curl -fsS --noproxy '*' --max-time 1 -H "Host: $1.test" "http://$ingress/"; }

# site NAME REPLICAS VOLUME [POD-FIELDS]: a web server whose page is its name, with its namespace and Ingress.
site() {
  cat << END
---
{apiVersion: v1, kind: Namespace, metadata: {name: $1, labels: {round: '${round:-none}'}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: $1}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: $1}, spec: {rules: [{host: $1.test,
  http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web, namespace: $1},
  spec: {podSelector: {}, ingress: [{ports: [{port: 80}]}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: $1}
spec:
  replicas: $2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {${4:-}
      terminationGracePeriodSeconds: 1,
      volumes: [{name: v, $3}, {name: token, projected: {sources: [{serviceAccountToken: {path: token, expirationSeconds: 600}}]}}],
      containers: [{name: c, image: '$image', command: [sh, -c, 'echo $1 > /v/index.html; exec httpd -f -h /v'],
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 2},
        volumeMounts: [{name: v, mountPath: /v}, {name: token, mountPath: /token}]}]}
END
}

prefer() {
  echo "affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100,
        preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$1]}]}}]}},"
}

deploy_shop() {
  site shop 3 'emptyDir: {medium: Memory}' | k apply -f - && k -n shop wait '--for=jsonpath={.status.loadBalancer.ingress}' ingress/web &&
    ingress=$(k -n shop get ingress web -o 'jsonpath={.status.loadBalancer.ingress[0].ip}') && await get shop
}

# Prints the log of stayed_available.
request_shop() {
  local number result
  for ((number = 0; ; number++)); do
    result=failed
    ! get shop &> /dev/null || result=ok
    echo "$EPOCHREALTIME $number $result ageing"
    sleep 1
  done
}

token_is_valid() {
  local token
  token=$(k -n shop exec deployment/web -- cat /token/token) &&
    prints '"authenticated": true' k create -o json -f - <<< "{\"apiVersion\": \"authentication.k8s.io/v1\", \"kind\": \"TokenReview\",
      \"spec\": {\"token\": \"$token\"}}"
}

heartbeat_of() { k -n kube-node-lease get lease "$1" -o 'jsonpath={.spec.renewTime}'; }

# Prints the milliseconds from a power cut until a Deployment of one replica serves again.
time_failover() {
  local began heartbeat wait_interval=0.1
  {
    site lone 1 'emptyDir: {medium: Memory}' "$(prefer worker-2)" | k apply -f - && await get lone &&
      outputs worker-2 k -n lone get pods -o 'jsonpath={.items[*].spec.nodeName}' || return
    # A node that has just started gets more time before it counts as failed.
    sleep 30
    # The failover counts from the last heartbeat, so each cut comes just after one.
    heartbeat=$(heartbeat_of worker-2) || return
    await lacks "$heartbeat" heartbeat_of worker-2
    began=${EPOCHREALTIME/./}
    lab poweroff worker-2 && await get lone || return
  } > /dev/null
  echo $(((${EPOCHREALTIME/./} - began) / 1000))
  wait_interval=1
  { lab poweron worker-2 && k delete namespace lone --wait=false && await all_ready; } > /dev/null
}

# Their ConfigMaps keep the trash full.
create_previews() {
  local name
  for name in "preview-$1-"{1..25}; do
    site "$name" 1 'persistentVolumeClaim: {claimName: data}'
    echo "---"
    echo "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $name},"
    echo "  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}"
    echo "---"
    echo "{apiVersion: v1, kind: ConfigMap, metadata: {name: bulk, namespace: $name}, data: {bulk: $(< bulk)}}"
  done > previews.yaml
  eventually k apply --server-side --validate=false -f previews.yaml
}

previews_serve() {
  local name
  for name in "preview-$1-"{1..25}; do outputs "$name" get "$name" || return; done
}

# It saves the trash's contents and each refusal, which tell a lost namespace from a lost volume.
restorable_previews() {
  local name
  trireme trash list &> "$out/trash"
  for name in "preview-$1-"{1..25}; do
    if trireme undelete namespace "$name" --dry-run &> plan; then echo "$name"; else sed "s/^/$name: /" plan >> "$out/refusals"; fi
  done
}

delete_previews() {
  [ -z "${PLANT_LEAK:-}" ] || k label namespace "preview-$1-"{1..12} round- || return
  k delete namespaces -l "round=$1" --wait=false && outputs '' k get namespaces -l "round=$1" -o name
}

# start_jobs BATCH: 50 of them. They are deleted only when they have succeeded, because none can fail for good.
start_jobs() {
  local name
  for name in "job-$1-"{1..50}; do
    echo "---"
    echo "{apiVersion: batch/v1, kind: Job, metadata: {name: $name}, spec: {ttlSecondsAfterFinished: 0, backoffLimit: 1000,
      template: {spec: {restartPolicy: Never, volumes: [{name: v, emptyDir: {}}], containers: [{name: c, image: '$image',
        command: [sh, -c, 'echo $name > /v/result && cat /v/result'], volumeMounts: [{name: v, mountPath: /v}]}]}}}}"
  done | k apply --server-side --validate=false -f -
}

has_few_jobs() { local jobs; jobs=$(k get jobs -o name) && [ "$(grep -c . <<< "$jobs")" -le "$1" ]; }
