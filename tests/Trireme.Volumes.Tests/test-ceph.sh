# Runs the Ceph cluster of TestCeph.cs. Usage: sh test-ceph.sh DIRECTORY PORT
# Each input line names a function below, and is echoed when that is done. When the input ends, as it does however the
# tests end, the daemons and the directory are removed.
set -eu
directory=$1 port=$2 daemons=
cd "$directory"
export CEPH_CONF=$directory/ceph.conf PYTHONPATH=$directory/python
exec 3>&1 > log 2>&1

clean_up() {
  [ $? = 0 ] || tail -n 30 log >&3 || :
  [ -z "$daemons" ] || kill -KILL $daemons || :
  wait
  rm -rf "$directory"
}
trap clean_up EXIT
trap 'exit 1' HUP INT TERM PIPE

start() { "ceph-$1" --foreground --id "$2" 3>&- & daemons="$daemons $!"; }
add_key() { ceph-authtool keyring --gen-key --name "$@"; }
run() { timeout 120 "$@"; }

# await PATTERN COMMAND...
await() {
  pattern=$1; shift
  for _ in $(seq 300); do
    output=$(run "$@")
    case $output in *"$pattern"*) return ;; esac
    sleep 0.2
  done
  echo "'$*' never printed $pattern"
  exit 1
}

cluster() {
  fsid=$(cat /proc/sys/kernel/random/uuid) osd=$(cat /proc/sys/kernel/random/uuid)
  cat > ceph.conf <<CONF
[global]
fsid = $fsid
mon_host = [v2:127.0.0.1:$port]
keyring = $directory/keyring
run_dir = $directory
crash_dir = $directory
admin_socket = ""
log_to_file = false
mon_cluster_log_to_file = false
ms_bind_msgr1 = false
ms_async_op_threads = 1
osd_pool_default_size = 1
osd_pool_default_min_size = 1
osd_pool_default_pg_num = 4
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
mgr_stats_period = 1
mgr_tick_period = 1
mds_beacon_interval = 1
# A starved machine must not look like a failed daemon.
mds_beacon_grace = 600
mon_mgr_beacon_grace = 600
mon_osd_crush_smoke_test = false
[mon]
mon_data = $directory/mon
mon_data_avail_crit = 0
mon_data_avail_warn = 0
mon_allow_pool_delete = true
mon_allow_pool_size_one = true
mon_warn_on_pool_no_redundancy = false
auth_allow_insecure_global_id_reclaim = false
mgr_initial_modules = ""
mon_tick_interval = 1
paxos_propose_interval = 0.02
paxos_min_wait = 0.01
[osd]
chdir = /
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
osd_data = $directory/osd
# Without it an OSD answers no commands.
admin_socket = $directory/osd.asok
osd_objectstore = memstore
memstore_device_bytes = 17179869184
osd_op_queue = wpq
osd_op_num_shards = 1
[mgr]
public_addr = 127.0.0.1
mgr_data = $directory/mgr
[mds]
public_addr = 127.0.0.1
mds_data = $directory/mds
CONF
  mkdir mon osd mgr mds
  add_key mon. --create-keyring --cap mon 'allow *'
  add_key client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *' --cap mds 'allow *'
  add_key osd.0 --cap mon 'profile osd' --cap osd 'allow *' --cap mgr 'profile osd'
  add_key mgr.a --cap mon 'profile mgr' --cap osd 'allow *' --cap mds 'allow *'
  add_key mds.a --cap mon 'profile mds' --cap osd 'allow *' --cap mgr 'profile mds' --cap mds allow
  monmaptool --create --fsid "$fsid" --enable-all-features --addv a "[v2:127.0.0.1:$port]" monmap
  run ceph-mon --id a --mkfs --monmap monmap
  start mon a
  run ceph-osd --id 0 --mkfs --osd-uuid "$osd" --no-mon-config
  run ceph osd new "$osd"
  start osd 0
  run ceph osd pool create volumes
  run rbd pool init volumes
}

manager() {
  start mgr a
  await '"available":true' ceph mgr stat --format json
}

file_system() {
  start mds a
  run ceph osd pool create shared-metadata
  run ceph osd pool create shared-data
  run ceph fs new shared shared-metadata shared-data
  await up:active ceph mds stat
}

while read -r step; do
  "$step" < /dev/null
  echo "$step" >&3
done
