# Sourced by the lab scripts, which set $binary, $lab, $root and $kubeconfig.
failures=0

data() { echo "$root/$1/data"; }
on() { "$binary" lab exec --name "$lab" "$1" -- "$binary" "${@:2}" --data-dir "$(data "$1")"; }
config() { on server-1 config "$@"; }
fault() { "$binary" lab "$@" --name "$lab"; }
k() { kubectl --kubeconfig "$kubeconfig" --request-timeout=5s "$@"; }
prints() { "${@:2}" 2>&1 | grep -qE -- "$1"; }
lacks() { ! prints "$@"; }

refused() {
  local output
  output=$("${@:2}" 2>&1) && return 1
  echo "$output"
  grep -q -- "$1" <<<"$output"
}

eventually() {
  local deadline=$((SECONDS + 150))
  until "$@"; do
    ((SECONDS < deadline)) || return 1
    sleep 0.3
  done
}

check() {
  local start=$SECONDS result=ok
  "$@" || { result=FAILED; failures=$((failures + 1)); }
  echo "== $result ($((SECONDS - start)) s): $*"
}
