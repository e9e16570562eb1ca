# The steps of tests/system/vm-test in which the guest is the only server.
# shellcheck shell=bash disable=SC2154,SC2016

# The guest gets the same files and maintainer scripts without compression, which takes minutes under emulation.
make_media() {
  local parts=$out/media/parts
  mkdir -p "$parts"
  ar p "$package" debian-binary > "$parts/debian-binary"
  dpkg-deb --ctrl-tarfile "$package" > "$parts/control.tar"
  dpkg-deb --fsys-tarfile "$package" > "$parts/data.tar"
  ar rcS "$out/media/trireme.deb" "$parts"/{debian-binary,control.tar,data.tar}
  rm -r "$parts"
  tests/system/guest/busybox-image "$out/busybox.tar" localhost/busybox:1
  cp "$out/busybox.tar" "$out/media"
  mke2fs -q -t ext4 -d "$out/media" "$out/media.raw" 1G > /dev/null
  rm -r "$out/media"
}

remove_guest() {
  cut_power
  rm -rf "$out"/{disk.qcow2,media,media.raw,installed,known_hosts,kubeconfig,cache,package}
}

step_install() {
  remove_guest
  rm -rf "$out"/{console,journal,logs}
  [ -f "$image/base.raw" ] || tests/system/vm/make-image "$image"
  make_media
  qemu-img create -q -f qcow2 -F raw -b "$image/base.raw" "$out/disk.qcow2"
  power_on
  outputs cgroup2fs guest stat -f -c %T /sys/fs/cgroup
  guest 'mount -r /dev/vdb /mnt; dpkg -i /mnt/trireme.deb; cp /mnt/busybox.tar .; sync -f /; uname -r'
  outputs inactive guest systemctl show --value -p ActiveState trireme
  sha256sum < "$package" > "$out/installed"
}

# ufw_fix POD-CIDR
ufw_fix() {
  local config=$'apiVersion: trireme.dev/v1alpha1\nkind: MachineConfig\npodCIDR: '$1
  guest "echo '$config' | trireme preflight --config - --virtual-ip $virtual_ip -o json" |
    tee "$out/preflight.json" | jq -rn 'input.findings[] | select(.check == "ufw") | .fix[]'
}

# open_firewall POD-CIDR
open_firewall() {
  local commands
  guest 'ufw --force reset; ufw allow 22/tcp; ufw --force enable' > /dev/null
  commands=$(ufw_fix "$1")
  [ -n "$commands" ] || fail "preflight has not noticed ufw"
  echo "$commands"
  guest "$commands" > /dev/null
  outputs '' ufw_fix "$1"
  outputs '*deny (incoming)*' guest ufw status verbose
}

step_firewall() { open_firewall 10.201.0.0/16; }

step_init() {
  guest "trireme init --virtual-ip $virtual_ip"
  guest cat /var/lib/trireme/admin.conf | sed -E "s#https://[0-9.:]+#https://$virtual_ip:6443#" > "$kubeconfig"
  guest trireme phase images --image-tar busybox.tar
  await is_ready guest
  await has_reservation
}

is_ready() { outputs True field "node/$1" '.status.conditions[?(@.type=="Ready")].status'; }

has_reservation() {
  guest 'cd /sys/fs/cgroup; set -x
    read -r _ total _ < /proc/meminfo
    reserved=$(< system.slice/trireme.service/memory.min)
    ((reserved >= 640 << 20))
    (($(< system.slice/memory.min) >= reserved))
    (($(< kubepods/memory.max) > 0 && $(< kubepods/memory.max) + reserved <= total * 1024))
    (($(< kubepods/pids.max) > 0))
    (($(< /proc/sys/kernel/panic) == 10))'
}

serves() {
  outputs hello http "http://$address:30080" && outputs hello http "http://$virtual_ip" &&
    outputs hello inside web-0 'timeout 20 wget -qO- http://web.default.svc.cluster.local'
}

container() { field pod/web-0 '.status.containerStatuses[0].containerID' | grep .; }
components() { guest 'pgrep -f "[t]rireme (supervisor|apiserver|kubelet|proxy)"; pgrep -x "etcd|containerd"'; }

# unique NAME
unique() { echo "$1-$EPOCHSECONDS"; }
write() { k create configmap "$1" --validate=false --request-timeout=60s > /dev/null; }

step_pods() {
  k delete pod oom --ignore-not-found > /dev/null
  apply routes
  apply pods
  await serves
  outputs $'67108864\n50000 100000\n1' inside web-0 'cd /sys/fs/cgroup; cat memory.max cpu.max memory.oom.group'
  outputs '* (enforce)' inside web-0 'cat /proc/1/attr/current'
  outputs '*not permitted' inside web-0 'grep -q "^Seccomp:.2" /proc/1/status; ! unshare -U sh -c : 2>&1'
  await outputs '@(Failed|Succeeded)' field pod/oom .status.phase
  outputs 'OOMKilled 137' field pod/oom ".status.containerStatuses[0].state.terminated['reason','exitCode']"
  outputs 'unconfined*' k logs oom
  k delete pod oom > /dev/null
  await k top pod web-0
}

step_services() {
  local before command
  before=$(container)
  for command in 'systemctl daemon-reload' 'ufw reload' 'systemctl restart '{systemd-networkd,trireme}; do
    guest "$command"
    await serves
    await has_reservation
  done
  outputs "$before" container
}

step_hog() {
  local container components deadline=$((SECONDS + timeout))
  container=$(container)
  components=$(components)
  k delete pod hog --ignore-not-found > /dev/null
  apply hog
  until outputs Failed field pod/hog .status.phase 2> /dev/null; do
    [ $SECONDS -lt $deadline ] || fail "the hog is still running"
    write "$(unique hog)"
    outputs hello http "http://$virtual_ip"
    sleep 2
  done
  outputs '*@(Evicted|OOMKilled)*' field pod/hog .status..reason
  k delete pod hog > /dev/null
  await outputs '' field node/guest .spec.taints
  outputs "$container" container
  outputs "$components" components
  serves
}

# recovers BOOT-ID
recovers() {
  await has_rebooted "$1"
  await serves
  await is_ready guest
  await has_reservation
}

reboot_state() { guest trireme reboot --status -o json | jq -r .rollout.state; }

step_reboot() {
  local boot
  boot=$(boot_id)
  guest trireme reboot guest --allow-downtime --no-wait
  recovers "$boot"
  outputs "$boot" inside web-0 'cat /data/stopped'
  await outputs '@(Done|Failed)' reboot_state
  outputs Done reboot_state
  outputs '' field node/guest .spec.unschedulable
}

step_shutdown() {
  local boot
  boot=$(boot_id)
  # The connection may close before the command returns.
  guest systemctl reboot || [ $? = 255 ]
  recovers "$boot"
  outputs "$boot" inside web-0 'cat /data/stopped'
}

step_power() {
  local boot name
  boot=$(boot_id)
  name=$(unique power)
  inside web-0 "echo $name > /data/$name; sync /data/$name /data"
  write "$name"
  cut_power
  power_on
  recovers "$boot"
  k get configmap "$name" > /dev/null
  outputs "$name" inside web-0 "cat /data/$name"
}

watchdog_is() { outputs "i6300ESB timer?$1" guest 'cat /sys/class/watchdog/watchdog0/{identity,state}'; }

step_watchdog() {
  local boot
  boot=$(boot_id)
  k annotate --overwrite pod web-0 trireme.dev/failover=fence > /dev/null
  await watchdog_is active
  # Three times the watchdog's timeout, on the guest's clock.
  guest sleep 15
  outputs "$boot" boot_id
  guest 'kill -STOP "$(pgrep -f "[t]rireme fencing-guard")"'
  recovers "$boot"

  k annotate --overwrite pod web-0 trireme.dev/failover=fence > /dev/null
  await watchdog_is active
  boot=$(boot_id)
  guest systemctl stop trireme
  await watchdog_is inactive
  lacks '^httpd$' guest ps -eo comm
  await guest 'grep "Killed the fenced pods" /var/lib/trireme/logs/fencing-guard.log'
  guest systemctl start trireme
  await serves
  outputs "$boot" boot_id
}

leftovers() {
  # A tool that fails would find nothing.
  guest '{ ps -e; ip rule; nft list tables; systemctl list-units; } > /dev/null
    set +e
    ps -eo comm | grep -E "trireme|etcd|containerd|keepalived|pause|httpd"
    { ip -o link; nft list tables; cat /proc/mounts; } | grep -E "trireme|cni|veth|containerd"
    { ip -o address; ip route show table all; } | grep -E "'"$virtual_ip"'\b|169\.254|proto 84"
    ip rule | grep -vE "lookup (local|main|default)"
    grep -sx active /sys/class/watchdog/*/state
    systemctl list-units --plain --no-legend "trireme*"
    find /etc/systemd /run /sys/fs/cgroup ! -path /run/containerd/trireme | grep -E "trireme|kube"
    find /run/containerd /run/netns /var/lib/cni ! -type d 2> /dev/null
    ls -d /var/lib/trireme /var/log/{pods,containers} 2> /dev/null
    true'
}

step_reset() {
  guest trireme reset --force
  outputs '' leftovers
}

step_clean() {
  remove_guest
  ip netns delete "$switch"
}
