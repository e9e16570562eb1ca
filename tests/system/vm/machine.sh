# The guest of tests/system/vm-test: its network, power and shell. $out holds its state, so that a later run can continue.
# shellcheck shell=bash disable=SC2154

# The guest is alone with this script in a network namespace that has no other link.
use_private_network() {
  switch=trireme-vm-test-guest address=192.0.2.11 gateway=192.0.2.1 virtual_ip=192.0.2.10
  client=(ip netns exec "$switch") kubeconfig=$out/kubeconfig
  [ ! -e "/run/netns/$switch" ] || return 0
  ip netns add "$switch"
  ip -n "$switch" -batch - << BATCH
link set lo up
link add br0 address 52:54:00:00:01:00 type bridge
address add $gateway/24 dev br0
link set br0 up
BATCH
}

is_on() { [ -s "$out/pid" ] && grep -qsF "$out/disk.qcow2" "/proc/$(< "$out/pid")/cmdline"; }
monitor() { if is_on; then echo "$1" 1<> "$out/monitor.in"; fi; }
guest() { "${client[@]}" timeout "$timeout" ssh -n -F "$out/ssh_config" "root@$address" "set -e; $*"; }
disconnect() { ssh -F "$out/ssh_config" -O exit "root@$address" &> /dev/null || true; }
boot_id() { guest cat /proc/sys/kernel/random/boot_id; }

power_on() {
  if is_on; then
    monitor cont
    return
  fi
  [ -f "$out/disk.qcow2" ] || fail "there is no guest: run the step 'install' first"
  # The emulated clock counts instructions, so a busy host causes no timeouts in the guest.
  local cpu=(-accel tcg -cpu Westmere -icount shift=1)
  [ "${ACCEL:-tcg}" = tcg ] || cpu=(-accel "$ACCEL" -cpu host)
  # With fixed addresses, the emulator translates each program only once.
  local faster='norandmaps mitigations=off cryptomgr.notests tsc=reliable init_on_alloc=0'
  local network="net.ifnames=0 ip=$address::$gateway:255.255.255.0::eth0:none systemd.hostname=guest"
  cat > "$out/ssh_config" << CONFIG
IdentityFile "$image/key"
IdentitiesOnly yes
UserKnownHostsFile "$out/known_hosts"
StrictHostKeyChecking accept-new
KexAlgorithms curve25519-sha256
BatchMode yes
LogLevel ERROR
ConnectTimeout 60
ServerAliveInterval 10
ServerAliveCountMax 30
ControlMaster auto
ControlPath /run/trireme-vm-test.ssh
ControlPersist 600
CONFIG
  [ -p "$out/monitor.in" ] || mkfifo "$out/monitor.in"
  : > "$out/monitor.out"
  ip netns exec "$switch" qemu-system-x86_64 "${cpu[@]}" -m 2048 -nodefaults -display none \
    -kernel "$image/vmlinuz" -initrd "$image/initrd.img" \
    -append "root=/dev/vda ro console=ttyS0 quiet $faster $network" \
    -drive "file=$out/disk.qcow2,if=virtio,cache=unsafe" \
    -drive "file=$out/media.raw,format=raw,if=virtio,readonly=on" \
    -netdev tap,id=net,ifname=guest,script=no,downscript=no -device virtio-net-pci,netdev=net,romfile= \
    -device virtio-rng-pci -device i6300esb -monitor "pipe:$out/monitor" \
    -chardev "file,id=console,path=$out/console,append=on" -serial chardev:console -pidfile "$out/pid" -daemonize
  ip -n "$switch" link set guest master br0 up
  await guest true
}

# The guest loses its page cache. What it has sent to its disk stays.
cut_power() {
  disconnect
  if is_on; then kill -9 "$(< "$out/pid")"; fi
  while is_on || ip -n "$switch" link show guest &> /dev/null; do sleep 0.2; done
}

# has_rebooted BOOT-ID
has_rebooted() {
  local current
  current=$(boot_id) && [ "$current" != "$1" ]
}

save_logs() {
  local timeout=60
  guest 'journalctl --no-pager -o short-precise -n 3000' > "$out/journal" || return 0
  guest 'tar -cC /var/lib/trireme logs' 2> /dev/null | tar -xC "$out" 2> /dev/null || true
}
