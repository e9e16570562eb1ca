# The steps of tests/system/guests-test. Each leaves a healthy cluster.
# shellcheck shell=bash disable=SC2154,SC2016

step_boot() {
  local number
  for number in 1 2 3; do create_disks $number && power_on $number || return; done
  for number in 1 2 3; do await_boot $number; done
  guest 1 'uname -r; cat /etc/debian_version; ceph --version'
}

step_create() {
  [ -n "$previous" ] || { apply_cluster "$binary"; return; }

  # The cluster file of 0.3.0 cannot describe storage.
  local number
  cluster_file "$previous" | sed 's/v1alpha2/v1alpha1/; /^storage:/d; /^    disks:/d' | apply_file "$previous" &&
    guest 1 trireme storage enable || return
  for number in 1 2 3; do guest 1 trireme storage add "server-$number" --device "$ceph_disk" || return; done
}

step_shops() {
  local number postgres job jobs=()
  postgres=$("$checkout/examples/postgres/image") || return
  for number in "${nodes[@]}"; do load_image $number "$postgres" & jobs+=($!); done
  for job in "${jobs[@]}"; do wait "$job" || return; done
  open_shop rbd ReadWriteOnce && open_shop cephfs ReadWriteMany || return
  await shop rbd orders && await shop cephfs orders
  check_that "one database uses the kernel's rbd client" prints '^/dev/rbd.* /data xfs' k -n rbd exec db-0 -- cat /proc/mounts
  check_that "the other uses its CephFS client" prints ' /data ceph ' k -n cephfs exec db-0 -- cat /proc/mounts
  check_that "the cluster is healthy" eventually is_healthy
}

step_upgrade() {
  [ -n "$previous" ] || usage_error "this step needs PREVIOUS"
  check_that "the upgrade succeeds" apply_cluster "$binary"
  check_that "a guest has the new version" outputs "$("$binary" --version)" guest 1 trireme --version
  settles 15
}

step_power_cut() {
  cut_power "$victim"
  recovers "the clients are served without server-$victim"
  power_on "$victim" && settles 90
}

step_partition() {
  disconnect "$victim" && isolate "$victim"
  recovers "the clients are served without server-$victim"
  reconnect "$victim" && settles 90
}

step_pause() {
  disconnect "$victim" && signal STOP "$victim"
  recovers "the clients are served without server-$victim"
  signal CONT "$victim" && settles 90
}

# A hypervisor stops a machine for a few seconds to take a snapshot. Here it is the one with the virtual IP.
step_short_pause() {
  local holder
  holder=$(virtual_ip_holders) && signal STOP "$holder" || return
  mark 3 && await has_passed_mark
  signal CONT "$holder" && settles 15
  check_that "one server has the virtual IP" eventually outputs '[123]' virtual_ip_holders
}

# Without an address pool, all ingress traffic reaches the holder of the virtual IP.
step_ingress_crash() {
  local holder
  holder=$(virtual_ip_holders) &&
    guest "$holder" 'systemd-run --unit crash sh -c "while sleep 0.5; do pkill -KILL -f \" [i]ngress --kubeconfig\"; done"' || return
  mark 5 && check_that "the clients are served while the ingress keeps crashing" within $((45 * factor)) are_clients_served
  guest "$holder" systemctl stop crash && settles 30
}

# Ceph evicts a CephFS client that has been silent for too long, and its mount then refuses all access.
step_eviction() {
  local client ceph='ceph -c /var/lib/trireme/ceph/ceph.conf'
  client=$(guest "$(database_host cephfs)" 'ls -d /sys/kernel/debug/ceph/*/mdsc') &&
    guest 1 "$ceph tell mds.0 client evict id=$(grep -oP 'client\K[0-9]+' <<< "$client")" || return
  settles 45
}

# A monitoring agent that mounts the node's root keeps a copy of each volume's mount.
step_held_mount() {
  guest "$victim" 'systemd-run --unit agent unshare --mount --propagation private sleep infinity' &&
    k cordon "server-$victim" && k -n rbd delete pod db-0 --wait=false || return
  check_that "the database leaves server-$victim" eventually outputs "[^$victim]" database_host
  recovers "the clients are served"
  guest "$victim" systemctl stop agent && k uncordon "server-$victim" && settles 45
}

step_watchdog() {
  local boot
  boot=$(boot_id "$victim") && k -n rbd annotate pod db-0 trireme.dev/failover=fence || return
  await prints '^active' guest "$victim" 'cat /sys/class/watchdog/*/state'
  guest "$victim" 'kill -STOP "$(pgrep -f "[t]rireme fencing-guard")"' || return
  check_that "the watchdog resets server-$victim" eventually has_rebooted "$victim" "$boot"
  settles 90
  k -n rbd annotate pod db-0 trireme.dev/failover-
}

step_reboot_all() {
  local number boots=()
  for number in 1 2 3; do boots[number]=$(boot_id $number) || return; done
  check_that "all machines are rebooted" trireme reboot --all
  for number in 1 2 3; do check_that "server-$number has booted again" eventually has_rebooted $number "${boots[number]}"; done
  settles 45
}

step_all_off() {
  local number
  signal STOP 1 2 3
  for number in 1 2 3; do cut_power $number; done
  for number in 1 2 3; do power_on $number || return; done
  settles 180
}

# Ceph stops under volumes that are still mounted. Each machine must still turn itself off.
step_shutdown() {
  local number
  for number in 1 2 3; do guest $number 'systemctl poweroff --no-block' || [ $? = 255 ] || return; done
  for number in 1 2 3; do check_that "server-$number turns off" within $((120 * factor)) is_off $number; done
  for number in 1 2 3; do cut_power $number && power_on $number || return; done
  settles 300
}

step_full_pool() {
  k apply --validate=false -f "$system/guests/filler.yaml" || return
  check_that "writes are reported as blocked" within $((3 * wait_limit)) refused 'writes are blocked' trireme storage status
  k delete pod filler --wait=false && trireme storage unblock && k delete pvc filler --wait=false || return
  check_that "the space returns" eventually satisfies '.usage.percent | . != null and . < 70' storage_status
  trireme storage unblock --for 0s && settles 90
}

# Ceph's statistics are read every 15 s, and a disk must then stay slow for up to 30 s before it is suspended.
step_slow_disk() {
  guest "$victim" map-disk ceph reload delay 500 || return
  check_that "the slow disk is reported" eventually reports "$victim" StorageProblem 'Slow|OsdHung'
  recovers "the clients are served"
  guest "$victim" map-disk ceph reload linear && settles 60
}

# From now on, every write to the disk fails.
break_disk() { guest "$victim" map-disk "$1" reload flakey 0 1 1 error_writes; }

step_failing_ceph_disk() {
  break_disk ceph || return
  check_that "the failed disk is reported" eventually reports "$victim" StorageProblem 'OsdDown|OsdFlapping'
  recovers "the clients are served"
  guest "$victim" map-disk ceph reload linear && settles 30
}

step_failing_data_disk() {
  break_disk data || return
  check_that "the failed disk is reported" eventually reports "$victim" DiskProblem 'ReadOnly|Failing'
  check_that "the database leaves server-$victim" eventually outputs "[^$victim]" database_host
  recovers "the clients are served"
  cut_power "$victim" && power_on "$victim" && settles 90
}

step_latency() {
  local number
  for number in 1 2 3; do guest $number "tc qdisc add dev $link root netem delay 15ms" || return; done
  recovers "the clients are served with 30 ms between the zones"
  cut_power "$victim"
  recovers "the clients are served without server-$victim"
  power_on "$victim" && await_boot "$victim" && guest "$victim" "tc qdisc add dev $link root netem delay 15ms" || return
  settles 90
  for number in 1 2 3; do guest $number "tc qdisc delete dev $link root" || return; done
}

step_wireguard() {
  check_that "tunnels are turned on" apply_cluster "$binary" 'overlay: always'
  check_that "the kernel has a WireGuard device" eventually prints trireme-wg guest "$victim" ip link show type wireguard
  check_that "other nodes reach the database through it" eventually prints trireme-wg \
    guest $((victim % 3 + 1)) ip route get "$(k -n rbd get pod db-0 -o 'jsonpath={.status.podIP}')"
  recovers "the clients are served"
  cut_power "$victim"
  recovers "the clients are served without server-$victim"
  power_on "$victim" && settles 90
}

# set_tick NUMBER MICROSECONDS: the time that the guest adds in each 10,000 µs.
set_tick() {
  guest "$1" "python3 -c 'import ctypes; timex = (ctypes.c_long * 26)(0x4000); timex[11] = $2
exit(ctypes.CDLL(None).adjtimex(timex) < 0)'"
}

# set_clock NUMBER OFFSET-SECONDS
set_clock() {
  local now
  guest "$1" true && now=$(guest_time) && guest "$1" "date -s @$((${now%.*} + $2)).${now#*.}"
}

step_clock_drift() {
  set_tick "$victim" 10500 || return
  check_that "the skew is reported" eventually prints 'clocks differ|its clock was' trireme storage status
  check_that "the clock gains five seconds" eventually is_ahead "$victim" 5
  recovers "the clients are served"
  set_tick "$victim" 10000 && set_clock "$victim" 0 && settles 30
}

# is_ahead NUMBER SECONDS
is_ahead() {
  local own now
  own=$(guest "$1" date +%s) && now=$(guest_time) && ((own - ${now%.*} >= $2))
}

# The other monitors judge its leases by their own clocks, so its clock matters most.
leading_monitor() { guest 1 'ceph -c /var/lib/trireme/ceph/ceph.conf quorum_status' | jq -r .quorum_leader_name | grep -o '[123]$'; }

step_clock_jump() {
  local offset
  victim=$(leading_monitor) || return
  for offset in -3600 3600; do
    set_clock "$victim" $offset || return
    mark 60 && check_that "the clients are served a minute after a jump of $offset s" eventually are_clients_served
    check_that "the monitor is stopped, and the status says why" eventually prints "server-$victim is stopped because its clock" \
      trireme storage status
  done
  set_clock "$victim" 0 && settles 30
}

step_clock_1970() {
  victim=$(leading_monitor) || return
  cut_power "$victim" && power_on "$victim" systemd.clock_usec=86400000000 && await_boot "$victim" || return
  check_that "server-$victim starts in 1970" outputs 1970 guest "$victim" date +%Y
  mark 60 && check_that "the clients are served a minute later" eventually are_clients_served
  set_clock "$victim" 0 && settles 90
}
