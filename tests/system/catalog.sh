# The tests of tests/system/run. Each has a line "NAME MINUTES NEED... | PURPOSE" and a function run_NAME.
# That runs in the checkout under 'set -eu', with $binary, the unused lab name $lab (also exported as LAB) and the
# empty directory $work. The runner removes the lab and the directory. $mode is 'qualify' in a qualification.
# Only a test that needs 'binary' or 'lab' counts as a test of the binary. The others compile what they test.
# One that does both also needs 'sources'.
# shellcheck shell=bash disable=SC2154

shards() { (cd "${BASH_SOURCE[0]%/*}/../.." && source eng/shards.sh && "$@"); }

# ./test comes first, because it installs most of what the others need.
catalog() {
  local shard
  echo 'projects 90 root dotnet | Every test project of ./test'
  for shard in $(shards shard_names); do
    echo "shard-$shard 75 binary root dotnet | $(shards shard_field "$shard" about | paste -sd ' ')"
  done
  cat << 'END'
ageing            100 lab busybox curl openssl | After 3,000 Jobs and 300 previews on old disks, nothing grows and failover is as fast
applications      240 lab debian-12 python3 ceph-osd | Seven real applications do no worse with the defaults than with our additions off
apply              60 lab mmdebstrap ssh sudo openssl rpmbuild | 'cluster apply' grows, upgrades and shrinks a cluster
arm64              90 amd64 dotnet aarch64-linux-gnu-gcc qemu-aarch64 kubectl | The arm64 server runs under qemu-user
backups            40 lab curl minio | Backups meet damage, a missing mount, a short interval, an outage of S3 and a rollback
bench-backup      120 root dotnet curl ip restic minio | Backups of files are as fast as restic's, and a million files fit in 512 MiB
bench-check         5 binary | Measures the CPU time of 'check'
bench-cluster-apply 45 lab mmdebstrap ssh rpmbuild | Measures 'cluster apply' on three bare systems
bench-compare      90 binary root dotnet kube-apiserver kube-controller-manager kube-scheduler | Measures the control plane beside Kubernetes'
bench-idle         90 lab dotnet git curl perf ceph-osd | Measures idle labs beside those of 0.3.0
bench-ingress      30 binary root dotnet kubectl curl openssl nginx traefik wrk | The ingress has 0.9 of YARP's rate, and beats Traefik
bench-over-etcd    60 binary kubectl | 5,000 simulated nodes on etcd meet the latency objectives
bench-scheduler    60 binary sources dotnet | Measures the scheduler at 5,000 nodes
bench-size         45 lab | The cost of a worker does not grow with the cluster
bench-storage      45 lab dotnet ceph-osd fio | Measures replicated volumes beside local ones
cluster-file       60 lab busybox curl minio ceph-osd mmdebstrap ssh openssl rpmbuild | A cluster with storage is rebuilt from its export, and two sides from a backup
conformance       100 lab dotnet curl docker-registry skopeo ginkgo e2e.test $CONFORMANCE_IMAGES | Kubernetes' conformance suite passes
disaster           60 lab curl helm python3 minio ceph-osd mmdebstrap ssh openssl rpmbuild | Databases survive a deletion, a bad change and a lost site
disk-budget        25 lab curl docker-registry etcdctl | A nearly full node still copies images and provides volumes, and Trireme's own files evict no pod
dns-compare        10 binary coredns dig kubectl | Cluster DNS and CoreDNS give the same answers
failover           90 lab dotnet | Applications recover in the promised times from each fault of each kind of machine
failover-full      45 lab dotnet ceph-osd | A node with 60 Deployments, or with 20 volumes, fails over in time and by priority
failover-stability 90 lab dotnet | CPU load, packet loss, restarts and an upgrade cause no failover
false-alarms       75 lab curl python3 ceph-osd | Rollouts and reboots send no notification, and saturation moves no pod
fault-matrix      240 lab ceph-osd | Each hung, slow, failing or flapping part of a node is recovered or reported
fencing-seeds     180 lab | A fenced pod runs twice with a planted bug, and never in 50 seeds
firewall           30 binary root mmdebstrap | Preflight's commands fix ufw, firewalld, iptables and NetworkManager
gitops             60 lab curl git python3 openssl lego pebble argocd oauth2-proxy redis-server | From Git to HTTPS with no failed request
guests            180 binary root amd64 mmdebstrap ssh curl jq python3 kubectl gcc make flex bison bc | Three servers on separate kernels lose no write in 20 faults
guests-debian-13  180 binary root amd64 mmdebstrap ssh curl jq python3 kubectl gcc make flex bison bc | The same on Debian 13, with its Ceph
guests-sides       60 binary root amd64 mmdebstrap ssh curl jq python3 kubectl gcc make flex bison bc | Two sides on Debian 13 serve within 30 s of a power cut and of a broken link
guests-upgrade     90 binary root amd64 dotnet git mmdebstrap ssh curl jq python3 kubectl gcc make flex bison bc | Release 0.3.0 upgrades there, under mounted volumes
import             20 binary root etcd jq kubectl helm kubeadm kube-apiserver kube-controller-manager | 'import' from Kubernetes
incidents          30 lab python3 ceph-osd | The causes of public reports are repaired or reported within three minutes
kernel-volumes     60 lab amd64 debian-12 busybox ceph-osd qemu-system-x86_64 | A guest's kernel mounts nfs, rbd and ceph
kernel-limits      60 lab amd64 debian-12 busybox qemu-system-x86_64 | A guest's kernel enforces the size of local volumes, and runs 110 pods on cgroup v2
large-store        30 binary etcd curl jq openssl | etcd and an API server restart with 2 GB of objects, in 8 GB of memory
monitoring         45 lab curl python3 prometheus promtool prometheus-alertmanager | Scrapes work; alerts fire and resolve
notifications       5 binary curl jq openssl python3 ntfy mailpit | A test alert reaches ntfy, and a mail server with TLS and a login
overload           20 lab h2load | A flood of writes gets 429s, and no leader or node is lost
rented             45 lab curl python3 ceph-osd mmdebstrap ssh openssl rpmbuild | A cluster works without layer 2, behind a floating IP
replacements       30 lab busybox | Standard paths, DNS settings, and switching built-in networking off and on
replace-coredns    20 lab busybox coredns | CoreDNS replaces the built-in DNS
replace-crun       20 lab busybox crun-1.14.3 | crun serves a RuntimeClass, and a bad containerd drop-in is refused
replace-kube-proxy 20 lab busybox kube-proxy | kube-proxy replaces the Service proxy
replace-traefik    20 lab busybox traefik | Traefik replaces the built-in ingress
rollouts           30 lab amd64 curl python3 docker-registry | Rollouts and drains fail no request, and bad releases roll back
settings           30 lab | Settings survive bad flags, a lockout, a power cut, a restore and a join
settings-upgrade   75 lab dotnet git | Settings work after an upgrade from a release that has none, and after a rollback
settings-address   30 lab curl | The virtual IP changes under a client, rolls back, and reaches a server that was off
settings-witness   30 lab | Settings reach a witness, and a server that was off
shutdown           30 lab openssl python3 ceph-osd upsd upsmon | A UPS turns the cluster off, and it starts in any order with expired certificates
situations        150 lab curl openssl mmdebstrap | The shop recovers from each chaos situation without losing an order
soak              150 binary root amd64 dotnet | The shop through the loss of each machine, and eight situations in a row
soak-volumes       60 root dotnet | Ceph keeps its data through removed, wiped and lost machines
starvation         30 lab | A cluster forms on a quarter of a core for each server, and outlasts a twentieth
storage-faults    240 lab dotnet ceph-osd | PostgreSQL loses no acknowledged transaction in 50 seeded faults
storage-sides     240 lab dotnet ceph-osd | PostgreSQL on two sides serves in time and loses nothing in seeded faults, with 1+1 and 2+2 machines
storage-sequences 180 lab dotnet ceph-osd | PostgreSQL on two sides loses nothing in 50 sequences of overlapping faults
storage-lifecycle  90 lab busybox ceph-osd | A replicated volume loses no write through maintenance and a full pool
storage-planted    45 root dotnet ceph-osd | storage-faults finds two writers when the blocklist is skipped
two-sides          90 lab python3 busybox curl ceph-osd mmdebstrap | Its tutorial works, and two sides lose no write through a split, reboots, replacements and growth
upgrade            90 lab dotnet git curl | The last release upgrades and rolls back under traffic
upgrade-older      90 lab dotnet git curl | The release before it does too
upgrade-oldest     90 lab dotnet git curl | So does 0.2.0
upgrade-storage    90 lab dotnet git curl ceph-osd | A cancelled upgrade continues and rolls back, with mounted replicated volumes
vm                240 binary root amd64 qemu-system-x86_64 qemu-img mmdebstrap rpmbuild ssh ar curl jq busybox kubectl | The deb in QEMU
watchdog           60 amd64 debian-12 dotnet busybox qemu-system-x86_64 | A watchdog resets its guest only when it is not fed
END
}

# summarized COMMAND...: a qualification keeps its stdout, and copies rows of tables from there into the documentation.
summarized() { "$@" >> "$work/summary"; }

run_projects() { ./test projects; }
for shard in $(shards shard_names); do eval "run_shard-$shard() { test_shard $shard; }"; done

run_ageing() { "$system/ageing" "$binary" "$lab"; }
run_apply() { "$system/apply-test" "$binary" "$lab"; }
run_arm64() { "$system/arm64-test"; }
run_backups() { "$system/backups-test" "$binary" "$lab"; }
run_bench-backup() { summarized bench/backup; }
run_bench-check() { summarized bench/check "$binary" 2>> "$work/summary"; }
run_bench-idle() { old=$(binary_of e0803c72); IDLE_CASES='empty pods storage' summarized bench/idle "$binary" "$old"; }
run_bench-ingress() { summarized bench/ingress "$binary"; }
run_bench-over-etcd() { summarized bench/over-etcd "$binary" "$(bundled_etcd)" 5000; }
run_bench-scheduler() { summarized bench/scheduler "$binary"; }
run_bench-size() { summarized bench/size "$binary"; }
run_bench-storage() { summarized bench/storage --binary "$binary"; }
run_cluster-file() { "$system/cluster-file-test" "$binary" "$lab"; }
run_disaster() { "$system/disaster-test" "$binary" "$lab"; }
run_disk-budget() { "$system/disk-budget" "$binary" "$lab"; }
run_dns-compare() { "$system/dns-compare" "$binary"; }
run_failover() { summarized bench/failover --runs 2 --binary "$binary"; }
run_failover-stability() { summarized bench/failover stability --binary "$binary"; }
run_fencing-seeds() { "$system/fencing-seeds" "$binary" "$lab"; }
run_firewall() { "$system/firewall-test" "$binary"; }
run_gitops() { "$system/gitops-test" "$binary" "$lab"; }
run_guests() { test_guests 12 "$binary"; }
run_guests-debian-13() { SUITE=trixie test_guests 13 "$binary"; }
run_guests-sides() { SIDES=1 SUITE=trixie test_guests 13 "$binary"; }
run_guests-upgrade() { old=$(binary_of e0803c72); PREVIOUS=$old test_guests 12 "$binary" boot create shops upgrade power_cut; }
run_import() { "$system/import-test" "$binary" "$(dirname "$(type -P kube-apiserver)")"; }
run_large-store() { TRIREME=$binary "$system/large-store"; }
run_notifications() { "$system/notifications-test" "$binary"; }
run_overload() { summarized bench/overload "$binary"; }
run_rented() { "$system/rented-test" "$binary" "$lab"; }
run_replacements() { "$system/replacements-test" "$binary" "$lab" paths balancer network dns; }
run_replace-coredns() { "$system/replacements-test" "$binary" "$lab" coredns; }
run_replace-crun() { "$system/replacements-test" "$binary" "$lab" crun; }
run_replace-kube-proxy() { "$system/replacements-test" "$binary" "$lab" kube-proxy; }
run_replace-traefik() { "$system/replacements-test" "$binary" "$lab" traefik; }
run_rollouts() { "$system/rollouts-test" "$binary" "$lab"; }
run_settings() { "$system/settings-test" "$binary" "$lab" single; }
run_settings-upgrade() { old=$(binary_of b074c2c3); "$system/settings-test" "$binary" "$lab" upgrade "$old"; }
run_settings-address() { "$system/settings-test" "$binary" "$lab" virtual-ip; }
run_settings-witness() { "$system/settings-test" "$binary" "$lab" witness; }
run_shutdown() { "$system/shutdown-test" "$binary" "$lab"; }
run_situations() { TRIREME=$binary "$system/situations"; }
run_soak() { TRIREME_BINARY=$binary ./test endtoend --soak; }
run_soak-volumes() { ./test volumes --soak; }
run_starvation() { "$system/starvation" "$binary" "$lab"; }
run_storage-faults() { summarized bench/storage faults --binary "$binary"; }
run_storage-sides() {
  local code=0
  summarized echo '1+1 machines'
  summarized bench/storage sides --seeds 14 --binary "$binary" || code=$?
  summarized echo '2+2 machines'
  summarized bench/storage sides --seeds 14 --workers --binary "$binary" || code=$?
  return $code
}
run_storage-sequences() { bench/storage sides --sequences --binary "$binary"; }
run_upgrade() { "$system/upgrade-test" --new "$binary"; }
run_upgrade-older() { "$system/upgrade-test" --old e0803c72 --new "$binary"; }
run_upgrade-oldest() { "$system/upgrade-test" --old b074c2c3 --new "$binary"; }
run_upgrade-storage() { "$system/upgrade-test" --new "$binary" --workers 0 --storage cancel upgrade rollback; }
run_watchdog() { download_kernel; "$system/watchdog-test" "$work"/linux-image-*.deb; }

test_shard() {
  local code=0 downtime=artifacts/test-results/api-downtime.md
  rm -f $downtime
  TRIREME_BINARY=$binary ./test --shard "$1" || code=$?
  [ ! -e $downtime ] || summarized awk -F ' [|] ' '{ print } $1 == "| power cut of the leading machine" {
    print "| Longest gap in API writes when the leading server loses power | " $2 " s |" }' $downtime
  return $code
}

# test_guests DEBIAN-RELEASE BINARY [STEP...]: the summary has a row for each fault, with the longest gap of each client.
test_guests() {
  local code=0
  "$system/guests-test" "$2" "$lab" "${@:3}" 2>&1 | tee "$work/output" || code=$?
  summarized awk -v release="$1" '$2 == "Hypervisor:" { factor = $6 + 0 }
    NF == 2 && $1 ~ /^[0-9:]+$/ { step = $2; gaps = "" }
    /[.]log: .* longest gap / { gaps = gaps " " $(NF - 1) " |" }
    $1 == "cephfs.log:" { print "| `" step "`, Debian " release " | " factor " |" gaps }' "$work/output"
  return $code
}

bundled_etcd() { echo "${binary%/*}/../trireme-engines/bin/etcd"; }

run_bench-cluster-apply() {
  eng/release --fast --with-dependencies --program "${binary%/*}" "$work/release"
  bench/cluster-apply "$binary" "$lab" "$work/release" 2>&1 | tee "$work/output"
  summarized grep -E '^(create|repeat): ' "$work/output"
}

run_bench-compare() {
  summarized bench/compare --binary "$binary" --etcd "$(bundled_etcd)" --peer "$(dirname "$(type -P kube-apiserver)")"
}

run_applications() {
  # The test skips what its file of results already has, and those runs may have had help.
  if [ "$mode" = qualify ]; then
    export RESULTS=$PWD/artifacts/test-results/applications/qualification.jsonl
    rm -f "$RESULTS"
  fi
  "$system/applications-test" "$binary" "$lab"
}

# mirror_images ARCHIVE: some tests pull an image although the node has it. The runner ends the registry.
mirror_images() {
  local image
  serve_registry '*'
  for image in $(tar xOf "$1" manifest.json | jq -r '.[].RepoTags[]'); do
    skopeo copy -q --insecure-policy --dest-tls-verify=false "docker-archive:$1:$image" "docker:${mirror#http:}/${image#*/}"
  done
}

run_conformance() {
  local code=0 report=artifacts/test-results/conformance.xml
  rm -f $report
  # The suite of another release has other tests.
  prints "^$("$binary" version | grep -oP -m1 'Kubernetes \Kv\d+\.\d+\.')" e2e.test --version
  trireme up --no-egress
  use_lab
  lab load "$CONFORMANCE_IMAGES"
  (cd "$work" && mirror_images "$CONFORMANCE_IMAGES")
  ginkgo --procs=12 --timeout=80m --focus='\[Conformance\]' --output-dir="$PWD/${report%/*}" --junit-report=${report##*/} \
    "$(type -P e2e.test)" -- --kubeconfig="$kubeconfig" --provider=skeleton || code=$?
  dotnet run eng/conformance.cs -- $report > "$work/page"
  summarized awk -F ' *[|] *' '$2 == "all" { passed = $3; all = $3 + $4 + $5 } END {
    print "| Kubernetes conformance tests (not a certification) | " passed " of " all " pass |"
    exit passed == 0 || passed < all }' "$work/page" || code=$?
  [ "$mode" != qualify ] || mv "$work/page" docs/test-results/conformance.md
  return $code
}

run_failover-full() {
  local code=0
  summarized bench/failover full-node --binary "$binary" || code=$?
  summarized bench/failover full-node --volumes --binary "$binary"
  return $code
}

run_false-alarms() {
  trireme up --no-egress --storage
  "$system/false-alarms" "$binary" "$lab"
}

run_fault-matrix() {
  out=artifacts/fault-matrix/$(date +%Y%m%d-%H%M%S)
  trireme up --no-egress --storage --disk 16Gi
  trap 'save_lab_logs "$out/logs"' EXIT
  local code=0
  trireme chaos matrix "${CELLS:-*}" --report "$out" || code=$?
  summarized cat "$out/matrix.md"
  return $code
}

run_incidents() {
  trireme up --no-egress --storage
  "$system/incidents" "$binary" "$lab"
}

run_kernel-volumes() {
  download_kernel kmod nfs-common nfs-kernel-server rpcbind libevent-core-2.1-7 libnfsidmap1 libwrap0
  trireme up --no-egress --storage
  "$system/kernel-volumes" "$binary" "$lab" "$work"
}

run_kernel-limits() {
  download_kernel kmod
  trireme up --no-egress --servers 1
  "$system/kernel-volumes" "$binary" "$lab" "$work" quotas full_node
}

run_monitoring() {
  trireme up --no-egress --servers 2 --witness --workers 1
  "$system/monitoring-test" "$binary" "$lab"
}

run_storage-lifecycle() {
  trireme up --no-egress --storage --servers 1 --workers 2
  "$system/storage-lifecycle" "$binary" "$lab"
}

run_two-sides() {
  "$system/two-sides-test" "$binary" "$lab"
  "$system/two-sides-test" "$binary" "$lab" grow
  trireme up --no-egress --servers 2 --workers 2 --witness --storage
  KEEP_LAB=1 "$system/two-sides-test" "$binary" "$lab" servers three
}

run_storage-planted() {
  # Only the quick build has the switch.
  TRIREME_BUILD=jit eng/publish --if-outdated
  planted() { bench/storage faults --fault PlantedNoBlocklist --binary "$PWD/artifacts/trireme/trireme" 2>&1 | tee -a /dev/fd/3; }
  refused 'two writers' planted 3>&1
}

run_vm() {
  eng/release --fast --program "${binary%/*}" "$work/release"
  # After a failure the test keeps its guest.
  trap '"$system/vm-test" "$work"/release/trireme_*.deb clean' EXIT
  "$system/vm-test" "$work"/release/trireme_*.deb
}

# download_kernel [OTHER-PACKAGE...]
download_kernel() {
  local kernel
  kernel=$(apt-cache depends linux-image-amd64 | grep -oE 'linux-image-[0-9][^ ]+')
  env -C "$work" apt-get download "$kernel" "$@"
}
