# The three guests of tests/system/guests-test: their network, clock, power and shell. Guest N is server-N.
# $work holds their state, $image their system, and $cache the User-Mode Linux kernel.
# shellcheck shell=bash disable=SC2154

gateway=192.0.2.1 virtual_ip=192.0.2.10
address_of() { echo "192.0.2.1$1"; }
is_uml() { [ "$hypervisor" = uml ]; }

# The guests and their clients are alone in a network namespace that has no other link.
outside() { nsenter "--net=/run/netns/$switch" "$@"; }

create_network() {
  ip netns add "$switch" || return
  {
    echo "link set lo up"
    echo "link add br0 up address 52:54:00:00:01:00 type bridge mcast_snooping 0"
    echo "address add $gateway/24 dev br0"
    for number in 1 2 3; do printf '%s\n' "tuntap add tap$number mode tap" "link set tap$number master br0 up"; done
  } | ip -n "$switch" -batch -
}

isolate() { ip -n "$switch" link set "tap$1" nomaster; }
reconnect() { ip -n "$switch" link set "tap$1" master br0; }

# The ssh in PATH stands in for the user's ~/.ssh.
configure_ssh() {
  local program
  cat > "$work/ssh_config" << END
IdentityFile "$image/key"
IdentitiesOnly yes
UserKnownHostsFile "$work/known_hosts"
StrictHostKeyChecking accept-new
KexAlgorithms curve25519-sha256
BatchMode yes
LogLevel ERROR
ConnectTimeout $((10 * factor))
END
  mkdir -p "$work/bin"
  for program in ssh scp; do
    printf '#!/bin/sh\nexec env -u LD_PRELOAD %s -F %q "$@"\n' "$(type -P $program)" "$work/ssh_config" > "$work/bin/$program"
    chmod +x "$work/bin/$program"
  done
  PATH=$work/bin:$PATH
}

# guest NUMBER COMMAND...: a login costs much CPU, so the connection is kept.
guest() {
  outside timeout "$wait_limit" ssh -n -o ControlMaster=auto -o "ControlPath=/run/$switch-$1.ssh" -o ControlPersist=600 \
    -o "ServerAliveInterval=$((3 * factor))" "root@$(address_of "$1")" "set -e; ${*:2}"
}
disconnect() { ssh -o "ControlPath=/run/$switch-$1.ssh" -O exit guest &> /dev/null || true; }
boot_id() { guest "$1" cat /proc/sys/kernel/random/boot_id; }

# has_rebooted NUMBER BOOT-ID
has_rebooted() {
  local current
  current=$(boot_id "$1") && [ "$current" != "$2" ]
}

# in_guest_time COMMAND...
in_guest_time() { outside env "LD_PRELOAD=$work/clock.so" "GUEST_CLOCK=$work/clock" "$@"; }
guest_time() { LD_PRELOAD=$work/clock.so GUEST_CLOCK=$work/clock date +%s.%3N; }

# set_clock_factor FACTOR: no guest may run meanwhile, or it could see its clock go back.
set_clock_factor() {
  python3 - "$work/clock" "$1" << 'END'
import os, struct, sys, time
file, now = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT, 0o644), time.monotonic_ns()
stored = os.read(file, 24)
host, guest, factor = struct.unpack("3q", stored) if stored else (now, time.time_ns(), 1)
os.pwrite(file, struct.pack("3q", now, guest + (now - host) // factor, int(sys.argv[2])), 0)
END
}

pid_of() {
  local pid
  read -r pid 2> /dev/null < "$work/$1/pid" && grep -qsF "$work/$1/root.raw" "/proc/$pid/cmdline" && echo "$pid"
}
is_on() { pid_of "$1" > /dev/null; }
is_off() { ! is_on "$1"; }

# signal SIGNAL NUMBER...
signal() {
  local number pid
  for number in "${@:2}"; do if pid=$(pid_of "$number"); then kill "-$1" "$pid"; fi; done
}

# Between runs the guests' time stands still, so they notice nothing. Those of QEMU keep running.
suspend_guests() { if is_uml; then signal STOP 1 2 3 && set_clock_factor 1000000; fi; }
resume_guests() { set_clock_factor "$factor" && signal CONT 1 2 3; }

create_disks() {
  mkdir -p "$work/$1" && cp --sparse=always "$image/base.raw" "$work/$1/root.raw" &&
    mke2fs -q -t ext4 -E lazy_itable_init=0 "$work/$1/data.raw" 8G > /dev/null && truncate -s 2G "$work/$1/ceph.raw"
}

# power_on NUMBER [KERNEL-ARGUMENT...]
power_on() {
  local settings="rw quiet ip=$(address_of "$1")::$gateway:255.255.255.0::$link:none systemd.hostname=server-$1"
  # It would wait twelve seconds for an IPv6 router.
  settings+=" systemd.mask=systemd-networkd-wait-online.service"
  "start_$hypervisor" "$1" "$settings ${*:2}" < /dev/null &>> "$work/$1/console" && eventually is_on "$1"
}

start_uml() {
  # The kernel signals its process group, hands its environment to init, and cannot use a file as its console.
  # shellcheck disable=SC2086
  outside setsid -f env -i TMPDIR=/dev/shm "LD_PRELOAD=$work/clock.so" "GUEST_CLOCK=$work/clock" \
    "$cache/linux" seccomp=on mem=4G "uml_dir=$work" "umid=uml-$1" hostfs=/none con=null ssl=null con0=null,fd:1 \
    "ubd0=$work/$1/root.raw" "ubd1=$work/$1/data.raw" "ubd2=$work/$1/ceph.raw" root=/dev/ubda \
    "vec0:transport=tap,ifname=tap$1,mac=52:54:00:00:00:0$1,gro=1" $2 | setsid -f cat
  ln -sf "../uml-$1/pid" "$work/$1/pid"
}

start_qemu() {
  outside qemu-system-x86_64 -accel kvm -cpu host -m 4096 -nodefaults -display none -device virtio-rng-pci \
    -kernel "$image/vmlinuz" -initrd "$image/initrd.img" -append "root=/dev/vda console=ttyS0 net.ifnames=0 $2" \
    -drive "file=$work/$1/root.raw,format=raw,if=virtio" -drive "file=$work/$1/data.raw,format=raw,if=virtio" \
    -drive "file=$work/$1/ceph.raw,format=raw,if=virtio" -device i6300esb \
    -netdev "tap,id=net,ifname=tap$1,script=no,downscript=no" \
    -device "virtio-net-pci,netdev=net,mac=52:54:00:00:00:0$1,romfile=" \
    -chardev "file,id=console,path=$work/$1/console,append=on" -serial chardev:console -pidfile "$work/$1/pid" -daemonize
}

# The guest loses its page cache. What it has sent to its disks stays.
cut_power() {
  local pid
  disconnect "$1"
  pid=$(pid_of "$1") || return 0
  kill -KILL "$pid"
  if is_uml; then kill -KILL -- "-$pid" 2> /dev/null; fi
  eventually is_off "$1" && rm -rf "$work/uml-$1"
}

await_boot() { await guest "$1" systemctl is-active --quiet multi-user.target; }

save_logs() {
  local number wait_limit=$((30 * factor))
  for number in 1 2 3; do
    mkdir -p "$1/server-$number"
    cp "$work/$number/console" "$1/server-$number"
    guest $number 'journalctl --no-pager -o short-precise -n 5000' > "$1/server-$number/journal"
    guest $number 'tar -cC /var/lib/trireme/logs .' | tar -xC "$1/server-$number"
  done 2> /dev/null
  cp "$work"/*.log "$1" 2> /dev/null
}

remove_guests() {
  local number
  for number in 1 2 3; do cut_power $number; done
  ip netns delete "$switch"
  rm -rf "$work"
}
