# The step of tests/system/vm-test in which the guest is the third server of a lab.
# shellcheck shell=bash disable=SC2154,SC2034

lab=${LAB:-vm-test} binary=$out/package/usr/lib/trireme/trireme owns_lab=false

about_lab() { lab ls -o json | jq -r "$1"; }
on_first_server() { lab exec server-1 -- "$binary" "$@" --data-dir "$(about_lab '.machines[0].dataDir')"; }
can_lose_one() { on_first_server status -o json | jq -en 'input | .quorum, .quorum.margin == 1'; }
pod_on() { k get pods --selector app=web --field-selector "spec.nodeName=$1" -o "jsonpath={.items[0]$2}"; }

create_lab() {
  dpkg-deb --extract "$package" "$out/package"
  require_new_lab
  owns_lab=true
  # The engines that other labs on this host use stay as they are.
  export TRIREME_ENGINES=$out/package/engines
  trireme up --servers 2 --no-egress > "$out/up.log"
  lab load "$out/busybox.tar" > /dev/null
}

use_lab_network() {
  virtual_ip=$(about_lab .virtualIP)
  kubeconfig=$(about_lab .kubeconfig)
  gateway=$(lab exec server-1 -- ip -json route show default | jq -r '.[0].gateway')
  switch=trireme-$lab-switch address=${virtual_ip%.*}.250 client=()
  # Its peers expect heartbeats in real time, which one emulated CPU cannot deliver. Disk writes are discarded.
  clock=() cpus=2 disk_options=,snapshot=on
}

remove_lab() {
  $owns_lab || return 0
  cut_power
  trireme down > /dev/null
  owns_lab=false
  use_private_network
}

join_lab() {
  local hash secrets join attempt
  hash=$(on_first_server token create --print-join-command | grep -o 'sha256:[0-9a-f]*')
  secrets=$(on_first_server certs upload | grep '^--token')
  # An emulated server has no time to spare for the system images, which 'init' covers. It gets busybox as its pause
  # image, and a cordon keeps the DNS replicas away.
  tests/system/guest/busybox-image "$out/package/system.tar" localhost/trireme-pause:1 localhost/busybox:1
  scp -q -F "$out/ssh_config" "$out/package/system.tar" "root@$address:"
  join="trireme join --control-plane --server $virtual_ip:6443 --ca-cert-hash $hash $secrets"
  await k cordon guest &
  for attempt in 1 2 3; do
    if guest "$join --image-tar system.tar"; then break; fi
    [ $attempt != 3 ] || fail "the guest has not joined"
    say "repeating the join, whose phases can time out under emulation"
  done
  wait $!
  await is_ready guest
  await can_lose_one
}

# fetch_from NODE HOST
fetch_from() { inside "$(pod_on "$1" .metadata.name)" "timeout 20 wget -qO- http://$2"; }

# reaches NODE NODE
reaches() { outputs "$2" fetch_from "$1" "$(pod_on "$2" .status.podIP):8080"; }

# balances_to NODE URL: one of several requests is answered by the pod on that node.
balances_to() { outputs "*$1*" http --header 'Connection: close' "$2/?[1-10]"; }

check_traffic() {
  local peer
  peer=$(about_lab '.machines[0].address')
  await reaches server-1 guest
  await reaches guest server-1
  await outputs 'server-?' fetch_from guest web.default.svc.cluster.local
  await balances_to server-1 "http://$address:30080"
  await balances_to guest "http://$peer:30080"
  await balances_to guest "http://$virtual_ip"
}

# holders MACHINE...: those that have the virtual IP on their link.
holders() {
  local machine addresses show=(ip -o address show dev eth0 to "$virtual_ip")
  for machine; do
    case $machine in
      guest) addresses=$(guest "${show[@]}") || return ;;
      *) addresses=$(lab exec "$machine" -- "${show[@]}") || return ;;
    esac
    [ -z "$addresses" ] || echo "$machine"
  done
}

accepts_writes() { write "$(unique cluster)"; }

# Every write now needs the guest's vote. Restarting the other keepalived sends the virtual IP to the guest too.
fail_over_to_guest() {
  lab poweroff server-2 > /dev/null
  await accepts_writes
  await takes_virtual_ip
  await accepts_writes
  await balances_to server-1 "http://$virtual_ip"
  lab poweron server-2 > /dev/null
  await can_lose_one
}

takes_virtual_ip() {
  outputs guest holders guest server-1 || { lab kill server-1 keepalived; return 1; }
}

fail_over_from_guest() {
  ip -n "$switch" link set guest nomaster
  await outputs 'server-?' holders server-1 server-2
  await accepts_writes
  await balances_to server-1 "http://$virtual_ip"
  ip -n "$switch" link set guest master br0
  await can_lose_one
  # Both would keep the address if ufw dropped VRRP.
  await outputs '@(guest|server-?)' holders guest server-1 server-2
}

step_cluster() {
  if is_on; then
    power_on
    guest sync -f /
    cut_power
  fi
  create_lab
  use_lab_network
  power_on
  guest '[ ! -e /var/lib/trireme/config.yaml ]' || fail "the guest is in a cluster: run 'reset' first"
  guest "date -s @$(date +%s.%N)" > /dev/null
  open_firewall "$(about_lab .podCIDR)"
  join_lab
  apply routes
  apply cluster
  check_traffic
  await outputs '@(guest|server-?)' holders guest server-1 server-2
  say "traffic crosses between the nodes"
  fail_over_to_guest
  say "the guest has taken over"
  fail_over_from_guest
  say "the lab has taken over, and the guest is back"
  check_traffic
  save_logs
  remove_lab
}
