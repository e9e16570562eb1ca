# One application in a lab, and the events that it goes through. The caller sets $application, and $run, the directory
# of the files that ledger.py describes.
# shellcheck shell=bash disable=SC2154
examples=$checkout/examples/applications
partition_seconds=40 wait_interval=2 observers=()

# describe_application sets:
#   images            besides that of the clients
#   storage           the flag of 'up', if it needs replicated volumes
#   workload          what a rollout restarts
#   singleton         the command line of a process that must not run twice
#   delivery_seconds  how long after the last event an item may still arrive
#   power_cut_seconds
describe_application() {
  images=("$application") storage=() workload=statefulset singleton='' delivery_seconds=10 power_cut_seconds=60
  case $application in
    celery) images=(redis) workload=deployment singleton='python3 -m celery -A tasks beat' delivery_seconds=90 ;;
    mosquitto) storage=(--storage) workload=deployment singleton='mosquitto -c' ;;
    # Erlang gives a silent peer up after 60 to 75 s, and the event shows what clients see after that.
    rabbitmq) delivery_seconds=60 power_cut_seconds=80 ;;
    nats) delivery_seconds=60 ;;
    galera) images=(mariadb) ;;
    wordpress) images+=(mariadb) storage=(--storage) workload=deployment ;;
  esac
}

app() { timeout 120 kubectl --kubeconfig "$kubeconfig" --namespace "$application" "$@"; }
ask_client() { app exec daemonset/client -- python3 /clients/main.py "$application" "$1"; }
read_stored() { ask_client stored > "$run/stored"; }

# The pod whose node fails: the leader, where there is one.
critical_pod() {
  case $application in
    celery) first_pod beat ;;
    redis | nats) ask_client leader ;;
    rabbitmq) busy_queue_leader ;;
    *) first_pod "$application" ;;
  esac
}

# A publisher that loses its broker stalls for the whole fault, and the others for seconds. The Service chooses brokers at
# random, so the clients reconnect until one on another node uses the leader. Otherwise chance decides which mode is worse.
busy_queue_leader() {
  local leader address
  leader=$(rabbitmqctl list_queues leader | grep -oE 'rabbitmq-[0-9]') &&
    address=$(app get pod "$leader" -o 'jsonpath={.status.podIP}') || return
  if rabbitmqctl list_channels name confirm | grep -F -- "-> $address:" | grep -v "^${address%.*}\." | grep 'true$' > /dev/null; then
    echo "$leader"
  else
    rabbitmqctl close_all_connections --global 'choose another broker' >&2 && false
  fi
}
rabbitmqctl() { app exec rabbitmq-0 -- rabbitmqctl -q "$@"; }

first_pod() { app get pods -l "app=$1" -o 'jsonpath={.items[0].metadata.name}'; }
choose_faulty_node() {
  local pod
  pod=$(critical_pod) && faulty_node=$(app get pod "$pod" -o 'jsonpath={.spec.nodeName}')
}

is_ready() {
  satisfies '.items | all(
    if .kind == "Node" then any(.status.conditions[]; .type == "Ready" and .status == "True")
    elif .kind == "Pod" then .metadata.deletionTimestamp == null
    else .status.observedGeneration == .metadata.generation and
      ([.spec.replicas, (.status | .replicas, .readyReplicas, .updatedReplicas)] | unique | length == 1)
    end)' k -n "$application" get nodes,pods,deployments,statefulsets -o json
}

all_clients_are_served() {
  awk -v since=$((EPOCHSECONDS - 2)) '
    $1 > since && $3 == "acknowledged" && !seen[$2]++ { clients++ }
    END { exit clients < 3 }' "$run/ledger"
}

storage_is_healthy() { [ ${#storage[@]} = 0 ] || satisfies '.state == "Healthy"' trireme storage status -o json; }
has_recovered() { all_clients_are_served && is_ready && storage_is_healthy; }

# Looks from the host, because the API does not know what runs on a node that is cut off. A frozen copy does not run.
running_copies() {
  local pid group
  for pid in $(pgrep -f "^$singleton"); do
    # With SIGKILL (0x100) pending, a process only waits for its I/O to end.
    grep -qsE '^ShdPnd:.*[02468ace]..$' "/proc/$pid/status" || continue
    group=$(grep -sE "^(0:|[0-9]+:freezer):.*/$lab/" "/proc/$pid/cgroup" | head -n 1 | cut -d: -f3) || continue
    grep -qsE 'FREEZING|FROZEN|frozen 1' "/sys/fs/cgroup/freezer$group/freezer.state" "/sys/fs/cgroup$group/cgroup.events" ||
      echo "$group"
  done
}

watch_singleton() {
  local copies
  while sleep 1; do
    copies=$(running_copies | sort -u | wc -l)
    ((copies != 1)) || touch "$run/singleton-seen"
    ((copies < 2)) || echo "$EPOCHREALTIME host overlap $copies" >> "$run/ledger"
  done
}

start_observers() {
  python3 "$system/applications/webhook.py" "$(lab ls -o json | jq -r '.virtualIP | sub("100$"; "254")')" \
    "$run/ledger" > "$run/webhook" &
  observers+=($!)
  [ -z "$singleton" ] || { watch_singleton & observers+=($!); }
  within 30 test -s "$run/webhook"
}

stop_observers() {
  [ ${#observers[@]} = 0 ] || kill "${observers[@]}"
  observers=()
}

deploy() {
  touch "$run"/{ledger,events,stored} && start_observers && app create namespace "$application" &&
    app create configmap webhook --from-literal "WEBHOOK=$(< "$run/webhook")" &&
    app apply -f "$examples/$application.yaml" && eventually is_ready
}

undeploy() {
  k delete namespace "$1" --wait=false && k -n "$1" delete pods --all --now --wait=false --ignore-not-found &&
    eventually lacks "^$1 " k get namespaces
}

start_clients() {
  local ingress
  ingress=$(app get ingress -o 'jsonpath={.items[*].status.loadBalancer.ingress[0].ip}') || return
  sed "s|@APPLICATION@|$application|; s|@INGRESS@|$ingress|; s|@CLIENTS@|$system/applications/clients|; s|@RESULTS@|$run|" \
    "$system/applications/clients.yaml" | app apply -f - && eventually has_recovered || return
  [ -z "$singleton" ] || within 10 test -e "$run/singleton-seen"
}

# The sleeps below are the lengths of the faults and of the periods that are measured.
recover() { eventually has_recovered && sleep 5; }

event_rest() { sleep 15 && recover; }
event_rollout() { app rollout restart "$workload" && recover; }
event_reboot() { trireme reboot --all --timeout 5m && recover; }

# The node loses its peers, and still reaches the outside.
event_partition() {
  local peer
  eventually choose_faulty_node || return
  for peer in server-{1..3}; do
    [ "$peer" = "$faulty_node" ] || lab cut "$faulty_node" "$peer" || return
  done
  sleep $partition_seconds && lab heal "$faulty_node" && recover
}

event_power-cut() { eventually choose_faulty_node && lab poweroff "$faulty_node" && sleep $power_cut_seconds; }

# Rebalancing starts 30 s after the node is ready, for Deployments with several replicas.
event_return() {
  lab poweron "$faulty_node" && eventually k wait "node/$faulty_node" --for condition=Ready --timeout=0 || return
  case $application in celery | wordpress) sleep 30 ;; esac
  recover
}

# go_through EVENT...: stops at the first one from which the application does not recover.
go_through() {
  local event start=$EPOCHREALTIME end outcome=recovered faulty_node
  for event; do
    [ "$event" = return ] || faulty_node=none
    say "$application: $event"
    "event_$event" || outcome=stuck
    { say "after $event" && k -n "$application" get pods -o wide; } &>> "$run/pods"
    end=$EPOCHREALTIME
    echo "$event $start $end ${faulty_node:-none} $outcome" >> "$run/events"
    start=$end
    [ $outcome = recovered ] || return 1
  done
}

save_evidence() {
  k -n "$application" get events --sort-by .lastTimestamp &> "$run/kubernetes-events"
  k -n "$application" logs -l app --all-containers --prefix --timestamps --tail 1000 --ignore-errors &> "$run/pod-logs"
  timeout 20 "$binary" why --since 1h --name "$lab" &> "$run/why"
  save_lab_logs "$run/machines"
}
