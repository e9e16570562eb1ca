# Counts the work of a set of processes, for bench/idle. The caller sets $binary, $work, $settle and $seconds.
# shellcheck shell=bash disable=SC2154

# For each PID of stdin, prints "process PID OWNER NAME CPU-TICKS BYTES-WRITTEN PSS-KIB", and "thread PID ID WAKE-UPS".
# The CPU time and the bytes include children that have exited. Wake-ups are the voluntary context switches of the
# threads that still run at the end.
sample_processes() {
  local pid program command owner stat
  while read -r pid; do
    { read -rd '' program; read -rd '' command || true; } < "/proc/$pid/cmdline" || continue
    program=${program##*/} owner=other
    [[ $program != trireme && $program != "${binary##*/}" ]] || program=$command owner=trireme
    stat=$(< "/proc/$pid/stat") || continue
    { cat "/proc/$pid"/{io,smaps_rollup,task/*/status} || true; } |
      awk -v pid="$pid" -v head="$owner ${program// /_}" -v stat="${stat##*) }" '
        $1 == "write_bytes:" { written = $2 }
        $1 == "Pss:" { memory = $2 }
        $1 == "Pid:" { thread = $2 }
        $1 == "voluntary_ctxt_switches:" { print "thread", pid, thread, $2 }
        END {
          split(stat, field)
          printf "process %s %s %d %.0f %d\n", pid, head, field[12] + field[13] + field[14] + field[15], written, memory
        }'
  done 2> /dev/null
}

# Prints "CHILD PARENT" for each process, but no thread, that starts on this host during the measurement.
record_forks() {
  perf record --quiet --all-cpus --event dummy --no-buildid --output "$work/perf" -- sleep "$seconds" || return
  perf script --input "$work/perf" --show-task-events |
    sed -nE '/ 0\.0+:/d; s/.*PERF_RECORD_FORK\(([0-9]+):\1\):\(([0-9]+):.*/\1 \2/p'
}

# record_handshakes PID: prints both ends of each TLS ClientHello over IPv4 in its network namespace.
record_handshakes() {
  local payload='((tcp[12] & 0xf0) >> 2)'
  nsenter -n -t "$1" timeout "$seconds" tcpdump -i any -nqt -l \
    "tcp[$payload:2] = 0x1603 and tcp[$payload + 5] = 1" 2> /dev/null > "$work/packets.$1" || [ $? = 124 ] || return
  grep -oE '[0-9.]+ > [0-9.]+' "$work/packets.$1" || true
}

# account PIDS-COMMAND METRICS-COMMAND PID...: prints the table. Each PID stands for one network namespace.
account() {
  local pid began elapsed recorders=()
  sleep "$settle"
  "$2" > "$work/metrics.before"
  began=$EPOCHREALTIME
  "$1" | sample_processes > "$work/before"
  rm -f "$work"/hello.*
  for pid in "${@:3}"; do
    record_handshakes "$pid" > "$work/hello.$pid" &
    recorders+=($!)
  done
  record_forks > "$work/forks" &
  recorders+=($!)
  sleep "$seconds"
  elapsed=$(awk "BEGIN { print $EPOCHREALTIME - $began }")
  "$1" | sample_processes > "$work/after"
  "$2" > "$work/metrics.after"
  for pid in "${recorders[@]}"; do wait "$pid" || return; done

  printf '%-24s %9s %10s %12s %12s %8s\n' process 'CPU ms/s' wake-ups/s children/min 'written kB/s' 'PSS MiB'
  awk -v elapsed="$elapsed" -v seconds="$seconds" -v tick="$(getconf CLK_TCK)" '
    function add(pid, column, value) {
      sum[name[pid], column] += value; sum["all", column] += value
      if (owner[pid] == "trireme") sum["trireme", column] += value
    }
    function row(key) {
      return sprintf("%-24s %9.1f %10.0f %12.1f %12.1f %8.0f", key, sum[key, "cpu"] * 1000 / tick / elapsed,
        sum[key, "wakeups"] / elapsed, sum[key, "children"] * 60 / seconds, sum[key, "written"] / 1000 / elapsed, sum[key, "memory"] / 1024)
    }
    FILENAME ~ /before$/ && $1 == "process" { owner[$2] = $3; name[$2] = $4; cpu[$2] = $5; written[$2] = $6 }
    FILENAME ~ /before$/ && $1 == "thread" { wakeups[$3] = $4 }
    FILENAME ~ /after$/ && $2 in name && $1 == "thread" { add($2, "wakeups", $4 - wakeups[$3]) }
    FILENAME ~ /after$/ && $2 in name && $1 == "process" {
      names[$4]; add($2, "cpu", $5 - cpu[$2]); add($2, "written", $6 - written[$2]); add($2, "memory", $7)
    }
    FILENAME ~ /forks$/ && $2 in name { name[$1] = name[$2]; owner[$1] = owner[$2]; add($1, "children", 1) }
    END { for (key in names) print row(key) | "sort -k2,2nr"; close("sort -k2,2nr"); print row("trireme"); print row("all") }
  ' "$work"/{before,after,forks}
  awk -v elapsed="$elapsed" '
    { value = FNR == NR ? -$NF : $NF }
    /^apiserver_request_total/ { api += value }
    /^grpc_server_started_total/ { etcd += value }
    /^grpc_server_started_total.*"(Txn|Put|DeleteRange)"/ { writes += value }
    END { printf "Requests a second: API %.1f, etcd %.1f, of which %.1f are transactions\n", api / elapsed, etcd / elapsed, writes / elapsed }
  ' "$work"/metrics.{before,after}
  sort -u "$work"/hello.* | awk -v seconds="$seconds" '
    { sub(/.*\./, ""); ports[$0]++ }
    END { printf "TLS handshakes a minute: %.1f", NR * 60 / seconds; for (port in ports) printf "; %d to port %s", ports[port], port; print "" }'
}
