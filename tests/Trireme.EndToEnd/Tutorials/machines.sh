# Sourced by bash: runs bare Debian systems (see ./debian) on the machines of a lab that is not set up.
# Needs $lab_binary, $lab_name, $lab_folder, and an empty directory in $workstation.
debian=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/debian

# The ssh in PATH stands in for the user's ~/.ssh, with strict host key checking.
mkdir -p "$workstation/bin"
[ -e "$workstation/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$workstation/key"
echo "* $("$debian" host_key)" > "$workstation/known_hosts"
cat > "$workstation/ssh_config" << END
IdentityFile $workstation/key
UserKnownHostsFile $workstation/known_hosts
StrictHostKeyChecking yes
KexAlgorithms curve25519-sha256
BatchMode yes
END
for program in ssh scp; do
  printf '#!/bin/sh\nexec %s -F %q "$@"\n' "$(command -v $program)" "$workstation/ssh_config" \
    > "$workstation/bin/$program"
  chmod +x "$workstation/bin/$program"
done
PATH=$workstation/bin:$PATH

lab() { "$lab_binary" lab "$1" "$2" --name "$lab_name" "${@:3}"; }
power_off() { lab poweroff "$1"; }
await_boot() {
  local deadline=$((SECONDS + 600))
  until ssh -n "root@$1" systemctl is-active --quiet multi-user.target 2> /dev/null; do
    ((SECONDS < deadline)) || { echo "$1 has not booted" >&2; exit 1; }
    sleep 0.2
  done
}

# Runs between the shutdown and the start of a machine that reboots. Redefine it before power_on.
while_down() { :; }

power_on() {
  lab poweron "$1"
  mkdir -p "$lab_folder/$1/debian"
  firmware "$1" >> "$lab_folder/$1/debian/console" 2>&1 < /dev/null &
  disown
}

# reboot(2) ends a PID namespace with SIGHUP. The power cycle gives the next boot a fresh network stack.
firmware() {
  set +e
  while lab exec "$1" -- "$debian" boot "$lab_folder/$1/debian" "$workstation/key.pub"; [ $? = 129 ]; do
    power_off "$1" && while_down "$1" && lab poweron "$1" || return
  done
}

# load_image HOST ARCHIVE: stands in for a registry. It waits until the host's containerd runs.
load_image() {
  scp -q "$2" "$1:/var/tmp/image.tar" || return
  until ssh -n "$1" 'test -e /var/lib/trireme/run/kubelet.pid && trireme phase images --image-tar /var/tmp/image.tar' &> /dev/null; do sleep 3; done
}

# For scripts: makes a lab of three bare systems, and sets $one, $two, $three and $virtual. Only 'up' makes a lab's
# network, so it runs until the first machine has its settings.
bare_lab() {
  local machine
  "$lab_binary" up --name "$lab_name" --no-egress > /dev/null &
  until [ -e "$lab_folder/server-1/data/config.yaml" ]; do kill -0 $! && sleep 0.1 || exit; done
  { kill -KILL $! && wait $!; } 2> /dev/null || :
  for machine in server-{1,2,3}; do
    power_off $machine
    rm -f "$lab_folder/$machine/set-up" || exit
  done
  for machine in server-{1,2,3}; do power_on $machine; done
  set -- $("$lab_binary" lab ls --name "$lab_name" -o json | jq -r '.machines[].address')
  one=root@${1:?} two=root@${2:?} three=root@${3:?}
  virtual=$(sed -n 's/^virtualIP: //p' "$lab_folder/server-1/data/config.yaml" | tr -d "\"'" | grep .) || exit
  for machine; do await_boot "$machine"; done
}
