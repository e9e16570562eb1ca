# What ThreeMachinesTests does between the steps of the tutorial, in the reader's shell.

fail() { echo "failed: $*"; exit 1; }

# The customer would keep the test's output open after a failure.
trap 'kill $(jobs -p) 2> /dev/null || :' EXIT

check_untouched() {
  for machine in $one $two $three; do
    left=$(ssh $machine 'find /usr/lib /var/lib /var/cache -maxdepth 1 -name "trireme*" || exit
      command -v nft keepalived || :')
    [ -z "$left" ] || fail "after a dry run $machine has $left"
  done
}

kill_apply_during_init() {
  local line output pid
  exec {output}< <(exec trireme cluster apply -f cluster.yaml --yes 2>&1 < /dev/null)
  pid=$!
  while read -r line <&$output; do
    echo "$line"
    if [[ $line == *'server-1: [engines]'* ]]; then
      kill -KILL $pid
      exec {output}<&-
      return
    fi
  done
  fail "apply ended before it could be killed"
}

fingerprint() {
  stat -c '%n %i %y' first.* || return
  for machine in $one $two $three; do
    ssh $machine 'stat -c "%n %i %z" /usr/lib/trireme/trireme \
      /var/lib/trireme/{config.yaml,pki/ca.crt,run/supervisor.pid}' || return
  done
}

check_repeat() {
  before=$(fingerprint)
  trireme cluster apply -f cluster.yaml -o json | tee repeat.json
  grep -q '"result": "Unchanged"' repeat.json || fail "a repeat had something to do"
  fingerprint | diff <(echo "$before") - || fail "a repeat changed something"
}

check_secrets() {
  [ "$(stat -c %a first.* | uniq)" = 600 ] || fail "others can read the credentials"
  local key secrets
  key=$(cat first.recovery-key)
  [[ -n $key && $(ssh $two trireme snapshot key) == *"$key"* ]] || fail "that is not the recovery key"
  secrets=$(kubectl -n kube-system get secrets -o name)
  [[ $secrets != *bootstrap-token* ]] || fail "a join token is still valid"
}

# A machine stays off until the shop has taken orders without it.
while_down() {
  local confirmed=$workstation/first-cluster/confirmed deadline=$((SECONDS + 240)) wanted
  wanted=$(($(wc -l < "$confirmed") + 3))
  until [ "$(wc -l < "$confirmed")" -ge $wanted ]; do
    [ $SECONDS -lt $deadline ] || return 0
    sleep 0.2
  done
  echo "$1" >> "$workstation/served-without"
}

check_reboots() {
  diff <(sort "$workstation/served-without") <(printf 'server-%s\n' 1 2 3) ||
    fail "each machine must reboot once, and the shop must take orders meanwhile"
  [ "$(tail -n 1 confirmed)" = "$(wc -l < confirmed)" ] || fail "the customer gave up on an order"
  local nodes
  nodes=$(kubectl get nodes)
  [[ $nodes != *SchedulingDisabled* ]] || fail "a node is still cordoned"
}
