# The cluster of tests/system/guests-test: how it is created, its clients, and what must hold after each step.
# shellcheck shell=bash disable=SC2154

# Each is a namespace with the shop example, whose PostgreSQL uses that kernel client.
shops=(rbd cephfs)
ceph_disk=/dev/disk/by-id/dm-name-ceph

k() { outside kubectl --kubeconfig "$work/guests.kubeconfig" --cache-dir "$work/cache" "--request-timeout=$((3 * factor))s" "$@"; }
trireme() { in_guest_time "$binary" "$@" --kubeconfig "$work/guests.kubeconfig" < /dev/null; }
shop() { outside curl -fsS --noproxy '*' --max-time $((3 * factor)) -H "Host: $1" "http://$virtual_ip/$2" "${@:3}"; }

# database_host [SHOP]: the number of the guest that runs its database.
database_host() { k -n "${1:-rbd}" get pod db-0 -o 'jsonpath={.spec.nodeName}' | grep -o '[123]$'; }

# cluster_file BINARY [SETTING...]: describes the guests with the release of that binary.
cluster_file() {
  local number setting release=$work/release-$(sha256sum < "$1" | head -c 8)
  # An earlier release is packaged by the checkout that built it.
  local packager=${1%/artifacts/*}/eng/release
  [ -x "$packager" ] || packager=$checkout/eng/release
  [ -d "$release" ] || "$packager" --fast --program "${1%/*}" "$release" >&2 || return
  printf '%s\n' 'apiVersion: trireme.dev/v1alpha2' 'kind: Cluster' 'name: guests' "release: $release" 'storage: {enabled: true}'
  echo 'settings:'
  for setting in "virtualIP: $virtual_ip" "${@:2}"; do echo "  $setting"; done
  echo 'hosts:'
  for number in "${nodes[@]}"; do
    printf '%s\n' "  - name: server-$number" '    role: server' "    zone: zone-$number" \
      "    ssh: root@$(address_of $number)" "    disks: [{device: $ceph_disk}]"
  done
  [ -z "${SIDES:-}" ] || echo "  - {name: server-3, role: witness, zone: zone-3, ssh: root@$(address_of 3)}"
}

apply_file() { cat > "$work/cluster.yaml" && in_guest_time "$1" cluster apply -f "$work/cluster.yaml" --yes < /dev/null; }
apply_cluster() { cluster_file "$@" | apply_file "$1"; }

load_image() {
  outside scp -q "$2" "root@$(address_of "$1"):image.tar" && guest "$1" 'trireme phase images --image-tar image.tar; rm image.tar'
}

# open_shop NAMESPACE ACCESS-MODE
open_shop() {
  {
    k create namespace "$1" --dry-run=client -o yaml
    echo ---
    sed "s/ACCESS-MODE/$2/" "$system/guests/database.yaml"
    echo ---
    sed '/^apiVersion: gateway/,$d' "$checkout/examples/shop/shop.yaml"
    k create ingress shop "--rule=$1/*=shop:8080" --dry-run=client -o yaml
  } | k -n "$1" apply --server-side --validate=false -f -
}

# Clients

# request CLIENT NUMBER
request() {
  case $1 in
    api) k create configmap "write-$2" --validate=false ;;
    *) shop "$1" "orders/$2" -X PUT ;;
  esac
}

stored() {
  case $1 in
    api) k get configmaps -o name | grep -oP '/write-\K.*' ;;
    *) shop "$1" orders | jq '.[]' ;;
  esac
}

# Writes about once a second, and logs in the format of stayed_available.
run_client() {
  local number result
  for ((number = $(wc -l < "$work/$1.log") + 1; ; number++)); do
    if request "$1" $number &> /dev/null; then result=ok; else result=failed; fi
    echo "$(guest_time) $number $result $(< "$work/step")" >> "$work/$1.log"
    [ -e "$work/clients" ] || return 0
    sleep "$factor"
  done
}

start_clients() {
  local client
  touch "$work/clients"
  for client in api "${shops[@]}"; do
    touch "$work/$client.log"
    run_client "$client" &
  done
}
stop_clients() { rm -f "$work/clients"; wait; }

# Conditions

# mark [SECONDS]: requests count only if they end later than this from now.
mark() { marked=$(guest_time) && marked=$((${marked%.*} + 1 + ${1:-0})); }

has_passed_mark() { local now; now=$(guest_time) && ((${now%.*} >= marked)); }

# Each client's last three requests succeeded.
are_clients_served() {
  local client
  for client in api "${shops[@]}"; do
    tail -n 3 "$work/$client.log" | awk -v since="$marked" '$1 > since && $3 == "ok" { n++ } END { exit n < 3 }' ||
      { echo "$client is not served" >&2; return 1; }
  done
}

has_kept_writes() { stored "$1" > "$work/stored" && none_lost <(awk '$3 == "ok" { print $2 }' "$work/$1.log") "$work/stored"; }

# reports NUMBER CONDITION REASON-PATTERN
reports() { prints "^True ($3)\$" k get node "server-$1" -o "jsonpath={.status.conditions[?(@.type==\"$2\")]['status','reason']}"; }
storage_is() { satisfies ".summary, .warnings, .state == \"$1\"" storage_status; }
storage_status() { trireme storage status -o json || [ $? = 1 ]; }

virtual_ip_holders() {
  local number addresses
  for number in 1 2 3; do
    addresses=$(guest $number ip -o address show dev "$link" to "$virtual_ip") || return
    [ -z "$addresses" ] || echo $number
  done
}

kernel_clients() {
  local number
  for number in 1 2 3; do guest $number 'ls /sys/kernel/debug/ceph' || return; done
}

# No part is still impaired, and no node has kept the client of a volume that moved.
is_healthy() {
  satisfies '[.items[] | .metadata.name as $node | (.spec.taints[]?.key), (.status.conditions[] |
    select((.type == "Ready") != (.status == "True")) | "\($node) \(.type) \(.message)")] | ., . == []' k get nodes -o json &&
    lacks False k get pods -A --field-selector status.phase!=Failed,status.phase!=Succeeded \
      -o 'jsonpath={range .items[*]}{.metadata.name} {.status.conditions[*].status}{"\n"}{end}' &&
    storage_is Healthy && outputs 2 eval 'kernel_clients | wc -l' && prints 'can lose 1 more' guest 1 trireme status
}

recovers() { mark && check_that "$1" eventually are_clients_served; }

# settles MAX-GAP: ends a step. The gap is the longest time, in the guests' seconds, without a successful request.
settles() {
  local client
  check_that "the cluster is healthy" eventually is_healthy
  ((failures == 0)) || return
  recovers "all clients are served"
  for client in api "${shops[@]}"; do
    check_that "$client has every acknowledged write" eventually has_kept_writes "$client"
    check_that "$client waited at most $1 s" stayed_available "$work/$client.log" "$step" 999999 "$1"
  done
}
