# What bench/idle compares a lab with: three bare etcd members, and Kubernetes' control plane three times on them.
# They share one network namespace, and have no nodes.
# shellcheck shell=bash disable=SC2154
floor=()

floor_pids() { printf '%s\n' "${floor[@]:1}"; }
stop_floor() { [ ${#floor[@]} = 0 ] || { kill -KILL "${floor[@]}"; wait "${floor[@]}"; } 2> /dev/null || true; floor=(); }
in_floor() { nsenter -n -t "${floor[0]}" "$@"; }
start_in_floor() { nsenter -n -t "${floor[0]}" --wd="$work/floor" "$@" &>> "$work/floor/log" & floor+=($!); }
ask_floor() { in_floor curl -fsS --noproxy '*' --cacert "$work/floor/tls.crt" --cert "$work/floor/tls.crt" --key "$work/floor/tls.key" "$@"; }
etcd_metrics() { ask_floor https://127.0.0.1:240{0,1,2}/metrics; }
kubernetes_metrics() { etcd_metrics && ask_floor https://127.0.0.1:644{0,1,2}/metrics; }
has_own_network() { [ "$(readlink "/proc/${floor[0]}/ns/net")" != "$(readlink /proc/$$/ns/net)" ]; }

await_floor() {
  for _ in $(seq 180); do "$@" &> /dev/null && return || sleep 1; done
  tail "$work/floor/log" >&2
  echo "bench: gave up waiting for: $*" >&2
  exit 1
}

measure_floors() {
  local n peer=$here/artifacts/kubernetes-1.34.3 members=m0=https://127.0.0.1:2500,m1=https://127.0.0.1:2501,m2=https://127.0.0.1:2502
  [ -x "$peer/bin/kube-scheduler" ] || micromamba create --yes --quiet --prefix "$peer" --channel conda-forge kubernetes-server=1.34.3 >&2
  mkdir "$work/floor"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=system:masters/CN=bench \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$work/floor/tls.key" -out "$work/floor/tls.crt" 2> /dev/null
  unshare --net sleep infinity &
  floor=($!)
  await_floor has_own_network
  in_floor ip link set lo up

  for n in 0 1 2; do
    start_in_floor "${TRIREME_ENGINES:-/var/lib/trireme-engines}/current/bin/etcd" --name=m$n --initial-cluster=$members \
      --{listen,advertise}-client-urls=https://127.0.0.1:240$n --{listen,initial-advertise}-peer-urls=https://127.0.0.1:250$n \
      --{,peer-}cert-file=tls.crt --{,peer-}key-file=tls.key --{,peer-}trusted-ca-file=tls.crt --log-level=warn
  done
  await_floor ask_floor https://127.0.0.1:240{0,1,2}/health
  echo "== floors: bare etcd"
  account floor_pids etcd_metrics "${floor[0]}"

  for n in 0 1 2; do
    start_in_floor "$peer/bin/kube-apiserver" --etcd-servers=https://127.0.0.1:240$n --secure-port=644$n \
      --bind-address=127.0.0.1 --advertise-address=192.0.2.$((n + 1)) --service-cluster-ip-range=10.96.0.0/16 \
      --{etcd-cafile,etcd-certfile,client-ca-file,tls-cert-file,service-account-key-file}=tls.crt \
      --{etcd-keyfile,tls-private-key-file,service-account-signing-key-file}=tls.key --service-account-issuer=https://bench
    await_floor ask_floor https://127.0.0.1:644$n/readyz
    echo "{current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}],
      clusters: [{name: c, cluster: {server: 'https://127.0.0.1:644$n', certificate-authority: tls.crt}}],
      users: [{name: c, user: {client-certificate: tls.crt, client-key: tls.key}}]}" | sed '1i ---' > "$work/floor/kubeconfig$n"
    start_in_floor "$peer/bin/kube-controller-manager" --kubeconfig=kubeconfig$n --secure-port=0
    start_in_floor "$peer/bin/kube-scheduler" --kubeconfig=kubeconfig$n --secure-port=0
  done
  await_floor ask_floor https://127.0.0.1:6440/api/v1/namespaces/default/serviceaccounts/default
  echo "== floors: Kubernetes' control plane"
  account floor_pids kubernetes_metrics "${floor[0]}"
  stop_floor
  rm -r "$work/floor"
}
