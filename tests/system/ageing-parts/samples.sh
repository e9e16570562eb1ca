# What tests/system/ageing counts. Each function prints the lines "KIND NAME VALUE".
# shellcheck shell=bash disable=SC2154

save_credentials() {
  local part
  for part in certificate key; do
    k config view --raw --flatten -o "jsonpath={.users[0].user.client-$part-data}" | base64 -d > "admin.$part" || return
  done
}

# components MACHINE: prints "NAME PID".
components() { jq -r ".machines[] | select(.name == \"$1\").components[] | select(.pid > 0) | \"\\(.name) \\(.pid)\"" machines.json; }

sample_processes() {
  local name pid
  while read -r name pid; do
    awk -v name="$1/$name" '$1 == "RssAnon:" { print "memory", name, int($2 / 1024) } $1 == "Threads:" { print "threads", name, $2 }' \
      "/proc/$pid/status" || return
    echo "descriptors $1/$name $(find "/proc/$pid/fd" -mindepth 1 | wc -l)"
    echo "$1/$name $pid" >> "pids.$round"
  done < <(components "$1")
}

sample_kernel() {
  local pid group=/sys/fs/cgroup/pids/trireme-lab/$lab
  [ ! -e /sys/fs/cgroup/cgroup.controllers ] || group=/sys/fs/cgroup/trireme-lab/$lab
  pid=$(components "$1" | sed -n 's/^kubelet //p')
  echo "mounts all $(wc -l < "/proc/$pid/mountinfo")" &&
    echo "cgroups all $(find "$group/$1" -type d | wc -l)" &&
    echo "processes all $(find "$group/$1" -name cgroup.procs -exec cat {} + | wc -l)" &&
    echo "rules nftables $(nsenter -n -t "$pid" nft list ruleset | tr , '\n' | wc -l)" &&
    echo "rules links $(nsenter -n -t "$pid" ip -oneline link | wc -l)" &&
    echo "rules routes $(nsenter -n -t "$pid" ip route show table all | wc -l)" || return
  { find "/proc/$pid/root$(data "$1")/" -xdev -printf '%P\n'; find "/proc/$pid/root/run/"{containerd,netns}/ -xdev -printf 'run/%P\n'; } 2> /dev/null |
    awk -F/ 'NF > 1 { count[$1 ~ /^(kubelet|containerd|run)$/ && NF > 2 ? $1 "/" $2 : $1]++ } END { for (folder in count) print "files", folder, count[folder] }'
}

sample_series() {
  local page pages=(10250/metrics{,/cadvisor,/probes,/resource} 7446/metrics/{supervisor,proxy,dns,containerd})
  [[ $1 != server-* ]] || pages+=(6443/metrics 7446/metrics/{etcd,scheduler,controller-manager,ingress})
  for page in "${pages[@]}"; do
    curl -fsSk --noproxy '*' --max-time 20 --cert admin.certificate --key admin.key "https://$(address "$1"):$page" |
      awk -v name="$1:$page" '/^[a-z]/ { count++ } END { print "series", name, count + 0 }' || return
  done
}

sample_keys() {
  local pki
  pki=$(data server-1)/pki/etcd
  lab exec server-1 -- curl -fsS --noproxy '*' --cacert "$pki/ca.crt" --cert "$pki/healthcheck-client.crt" --key "$pki/healthcheck-client.key" \
    -d '{"key": "AA==", "range_end": "AA==", "keys_only": true}' https://127.0.0.1:2379/v3/kv/range > keys.json || return
  jq -er --arg now "$EPOCHSECONDS" '.kvs[] | (.key | @base64d | split("/")) as $path | select($path[1] == "commits") |
    "\($now) \($path[2:] | join("/")) \(.mod_revision)"' keys.json > markers &&
    jq -er '[.kvs[].key | @base64d | split("/") | .[1:(if .[1] == "registry" then 3 else 2 end)] | join("/") | select(. != "commits")] |
      group_by(.)[] | "keys \(.[0]) \(length)"' keys.json
}

sample() {
  local machine
  lab ls -o json > machines.json && : > "pids.$round" || return
  for machine in "${watched[@]}"; do sample_processes "$machine" && sample_series "$machine" || return; done
  for machine in "${machines[@]}"; do sample_kernel "$machine" || return; done
  sample_keys
}

# Leadership can move between the servers, so each of their figures counts with the higher one.
save_sample() {
  sample > sample && awk -v round="$1" '
    !sub(/^server-[0-9]/, "servers", $2) { print round, $0; next }
    $3 >= highest[$1 " " $2] + 0 { highest[$1 " " $2] = $3 }
    END { for (key in highest) print round, key, highest[key] }' sample >> "$out/samples" && cat markers >> "$out/markers"
}

# markers_are_bounded FILE SERVERS, for the lines "SECONDS MARKER REVISION". etcd's commit markers follow the recent
# peak of concurrent writes, so their number is not level. An API server has at most 256 commits in flight, each with a
# marker. A marker that stays unchanged is swept within 20 minutes, to which this adds two for a busy machine.
markers_are_bounded() {
  awk -v most=$((256 * $2)) -v lifetime=$((22 * 60)) '
    NR == 1 { began = $1 }
    !(($2, $3) in since) { since[$2, $3] = $1 }
    $1 - since[$2, $3] > lifetime && !($2 in unswept) { unswept[$2]; leaked++ }
    ++count[$1] > peak { peak = count[$1] }
    { ended = $1 }
    END {
      printf "          commit markers: at most %d of %d, and %d were not swept\n", peak, most, leaked
      if (ended - began <= lifetime) print "          the run was too short to show that they are swept"
      exit !NR || leaked || peak > most
    }' "$1"
}

# Prints the watched processes whose ID has changed since the second third began.
restarted_processes() { sort "pids.$((rounds / 3 + 1))" "pids.$rounds" | uniq -u; }
