# Pods on replicated volumes, and a writer that shows lost writes. Source it after lib.sh.
# The test sets $kubeconfig, $work and $namespace. The writer also needs the $root of a lab.
# shellcheck shell=bash disable=SC2154
exec_limit=180

report() { trireme storage status -o json || true; }
reports() { satisfies ".summary, .warnings, ($1)" report; }

make_image() { "$system/guest/busybox-image" "$work/image.tar" localhost/volumes:1; }

# inside CLAIM SCRIPT
inside() { timeout "$exec_limit" kubectl --kubeconfig "$kubeconfig" --namespace "$namespace" exec "$1-0" -- sh -ec "$2"; }

# declare_object VERSION KIND NAME SPEC
declare_object() {
  printf 'apiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n' "$@" |
    kubectl --kubeconfig "$kubeconfig" --namespace "$namespace" apply -f - > /dev/null
}

# claim NAME SIZE [ACCESS-MODE]
claim() {
  declare_object v1 PersistentVolumeClaim "$1" \
    "storageClassName: replicated, accessModes: [${3:-ReadWriteOnce}], resources: {requests: {storage: $2}}"
}

# run CLAIM [NODE [COMMAND]]: mounts the claim at /v in the pod CLAIM-0, and waits until that runs.
run() {
  declare_object apps/v1 StatefulSet "$1" "selector: {matchLabels: {app: $1}}, template: {metadata: {labels: {app: $1}}, spec: {
    nodeSelector: {${2:+kubernetes.io/hostname: $2}}, terminationGracePeriodSeconds: 1,
    volumes: [{name: v, persistentVolumeClaim: {claimName: $1}}],
    containers: [{name: c, image: 'localhost/volumes:1', command: [/bin/sh, -ec, '${3:-exec sleep 1d}'],
      volumeMounts: [{name: v, mountPath: /v}]}]}}" && eventually inside "$1" true
}

# start_writer [NODE]: sets $collector to a process that the test must end.
# Each record is the uptime. It is acknowledged in the pod's log once it is synced.
start_writer() {
  claim writer 320Mi &&
    run writer "${1:-}" 'while sleep 0.5; do read t _ < /proc/uptime; echo $t >> /v/log; sync /v/log; echo $t; done' || return
  : > "$work/acknowledged"
  (
    trap - ERR
    while sleep 1; do
      find "$root"/*/data/pod-logs -path "*/${namespace}_writer-0_*" -name '*.log' -exec cat {} + 2> /dev/null |
        awk '$2 == "stdout" { print $4 }' | sort -nu - "$work/acknowledged" > "$work/merged" || continue
      mv "$work/merged" "$work/acknowledged"
    done
  ) &
  collector=$!
  writes
}

written() { wc -l < "$work/acknowledged"; }
has_written() { [ "$(written)" -ge "$1" ]; }
writes() { eventually has_written $(($(written) + 6)); }
read_stored() { inside writer 'dd if=/v/log iflag=direct bs=4M 2> /dev/null' > "$work/stored"; }

# verify_writes FIRST-RECORD [LONGEST-GAP]: reads past the page cache. Records up to $accepted_loss may be missing.
verify_writes() {
  writes && cp "$work/acknowledged" "$work/expected" && eventually read_stored || return
  awk -v since="${accepted_loss:-0}" '$1 > since' "$work/expected" > "$work/kept"
  none_lost "$work/kept" "$work/stored" || return
  awk -v first="$1" -v limit="${2:-}" 'NR > first && $1 - last > gap { gap = $1 - last } { last = $1 }
    END { printf "          %d writes, none lost, longest gap %.1f s\n", NR - first, gap; exit limit != "" && gap > limit }' "$work/expected"
}
