# The library of the system tests: see docs/test-results/system-tests.md. Sourcing it also answers --help.
# No function relies on 'set -e', which bash ignores inside conditions and command substitutions.
# shellcheck shell=bash disable=SC2154
set -o pipefail
system=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
checkout=$(realpath "$system/../..")
export PATH=$checkout/artifacts/tools:$PATH
trap 'exit 130' INT TERM

say() { printf '%(%T)T  %s\n' -1 "$*"; }
fail() { say "FAILED: $*" >&2; exit 1; }
usage_error() { echo "${0##*/}: $* (see --help)" >&2; exit 2; }
case ${1:-} in -h | --help) sed -n '1d; /^#/!q; /^# shellcheck/d; s/^# //p' "$0"; exit 0 ;; esac

# Prerequisites

# missing NEED...: prints those that this host lacks. A need is a program or one of the words below.
missing() {
  local need
  for need; do
    case $need in
      binary | sources) ;; # The runner supplies them.
      lab) missing root ip nft iptables conntrack keepalived kubectl jq ;;
      root) [ $EUID = 0 ] ;;
      amd64) [ "$HOSTTYPE" = x86_64 ] ;;
      debian-12) grep -qs '^12\.' /etc/debian_version ;;
      # Earlier ones refuse the version of containerd 2's runtime specification.
      crun-1.14.3) crun --version 2> /dev/null | sed -n '1s/.* /1.14.3\n/p' | sort -V | head -1 | grep -qxF 1.14.3 ;;
      *) type -P "$need" > /dev/null ;;
    esac || echo "$need"
  done
}
require() { [ -z "$(missing "$@")" ] || fail "this test needs $(missing "$@" | xargs)"; }

require_steps() {
  local step
  for step in "${@:-}"; do declare -F "step_$step" > /dev/null || usage_error "unknown step '$step'"; done
}

# Builds this checkout's release binary if it is outdated, and prints its path.
native_binary() {
  (cd "$checkout" && eng/install build && eng/engines artifacts/trireme-engines &&
    eng/publish --native --if-outdated) >&2 && echo "$checkout/artifacts/native/trireme"
}

# binary_of COMMIT: builds it once, and prints the path of its release binary.
binary_of() {
  local commit clone built=artifacts/trireme/trireme flags=()
  commit=$(git -C "$checkout" rev-parse -q --verify "$1^{commit}") ||
    fail "$1 is not a commit of this clone: run 'git fetch --unshallow', or give a binary"
  clone=$checkout/artifacts/releases/$commit
  [ -d "$clone" ] || git clone -q --shared --no-checkout "$checkout" "$clone" || return
  git -C "$clone" checkout -q --detach "$commit" || return
  # Early releases have only one kind of build, and the earliest have no bundle of engines.
  if grep -q -e --native "$clone/eng/publish"; then built=artifacts/native/trireme flags=(--native); fi
  [ ! -e "$clone/eng/engines" ] || "$clone/eng/engines" "$clone/artifacts/trireme-engines" >&2 || return
  [ -x "$clone/$built" ] || with_sdk_of "$clone" "$clone/eng/publish" "${flags[@]}" >&2 || return
  echo "$clone/$built"
}

# with_sdk_of CLONE COMMAND...: runs it there with the .NET SDK that the clone names, from conda-forge if it is not installed.
with_sdk_of() (
  cd "$1" || exit
  if ! dotnet --version &> /dev/null; then
    version=$(jq -r '.sdk.version | split(".")[:2] | join(".")' global.json) || exit
    sdk=$checkout/artifacts/tools/dotnet-$version
    [ -x "$sdk/lib/dotnet/dotnet" ] || micromamba create -q -y -p "$sdk" -c conda-forge "dotnet-sdk=$version" "dotnet-aspnetcore=$version" ||
      fail "an earlier release needs the .NET $version SDK: install it or micromamba"
    export DOTNET_ROOT=$sdk/lib/dotnet PATH=$sdk/lib/dotnet:$PATH
  fi
  "${@:2}"
)

# Conditions. PATTERN is an extended regular expression for a line of stdout or stderr.

# capture COMMAND...: sets the caller's $output and $code. A daemon that the command starts would keep a pipe open.
capture() {
  local captured
  [ $# -gt 0 ] || fail "a condition has no command"
  captured=$(mktemp) || exit
  if "$@" &> "$captured"; then code=0; else code=$?; fi
  output=$(tr -d '\0' < "$captured")
  rm -f "$captured"
}
unexpected() { printf 'expected %s; got exit code %s and:\n%s\n' "$1" "$code" "$(tail -n 30 <<< "$output")" >&2; false; }

# search_output LOWEST-CODE HIGHEST-CODE with|without PATTERN COMMAND...
search_output() {
  local output code found=error
  capture "${@:5}"
  if grep -qE -- "$4" <<< "$output"; then found=with; elif [ $? = 1 ]; then found=without; fi
  [[ -n $4 && $found == "$3" && $code -ge $1 && $code -le $2 ]] ||
    unexpected "'${*:5}' to exit with $1..$2, $3 '$4' in its output"
}

# Each takes PATTERN COMMAND... An exit code from 124 on is no answer: it means a timeout, no program or a signal.
prints() { search_output 0 0 with "$@"; }
lacks() { search_output 0 0 without "$@"; }
refused() { search_output 1 123 with "$@"; }
mentions() { search_output 0 123 with "$@"; }

# outputs GLOB COMMAND...: it succeeds, and all of its stdout matches.
outputs() {
  local output code=0
  output=$("${@:2}") || code=$?
  # shellcheck disable=SC2053
  [[ $# -ge 2 && $code = 0 && $output == $1 ]] || unexpected "'$1' from '${*:2}'"
}

# satisfies FILTER COMMAND...: it succeeds, and the filter's last result is true. Plain 'jq -e' accepts empty input.
satisfies() {
  local output code=0
  output=$("${@:2}" | jq -cn "input | $1") || code=$?
  [[ $code = 0 && ${output##*$'\n'} = true ]] || unexpected "'$1' of '${*:2}'"
}

# none_lost ACKNOWLEDGED STORED: the first file has lines, and the second has all of them.
none_lost() {
  local lost
  grep -q . "$1" || { echo "no write was acknowledged" >&2; return 1; }
  lost=$(grep -avxFf "$2" "$1") || [ $? = 1 ] || return
  [ -z "$lost" ] || { echo "acknowledged writes are lost: $lost" >&2; return 1; }
}

# stayed_available LOG STEP MAX-FAILED MAX-GAP-SECONDS, for a log of the lines "TIME NUMBER ok|failed STEP".
stayed_available() {
  awk -v client="${1##*/}" -v step="$2" -v max_failed="$3" -v max_gap="$4" '
    $4 == step { all++; failed += $3 != "ok"; if (last && $1 - last > gap) gap = $1 - last }
    $3 == "ok" { last = $1 }
    END {
      printf "          %s: %d requests, %d failed, longest gap %.1f s\n", client, all, failed, gap
      exit (all == failed || failed > max_failed || gap > max_gap)
    }' "$1"
}

# stays_level SAMPLES, for the lines "ROUND KIND NAME VALUE" of rounds from 1 on: the median of no value is higher in
# the last third of the rounds than in the second. A missing value is 0. Counts may grow by 5% plus 10. The kind
# "memory", in MiB, may grow by 10% in total, and each process by 20 more, which its uncollected garbage can take.
# It prints the totals of each kind.
stays_level() {
  awk '
    function median(key, last,    i, j, sorted, next_value) {
      for (i = 1; i <= third; i++) {
        next_value = value[key, last - third + i] + 0
        for (j = i; j > 1 && sorted[j - 1] > next_value; j--) sorted[j] = sorted[j - 1]
        sorted[j] = next_value
      }
      return (sorted[int((third + 1) / 2)] + sorted[int(third / 2) + 1]) / 2
    }
    { value[$2 " " $3, $1] += $4; kind[$2 " " $3] = $2; if ($1 > rounds) rounds = $1 }
    END {
      third = int(rounds / 3)
      if (!third) { print "fewer than three rounds were sampled"; exit 1 }
      for (key in kind) {
        before = median(key, rounds - third); after = median(key, rounds)
        second[kind[key]] += before; last[kind[key]] += after
        if (after > (kind[key] == "memory" ? 1.1 * before + 20 : 1.05 * before + 10)) {
          printf "          GROWS: %s, from %d to %d\n", key, before, after
          grows = 1
        }
      }
      for (name in second) printf "          %s: %d, then %d\n", name, second[name], last[name]
      if (last["memory"] > 1.1 * second["memory"]) { print "          GROWS: all memory together"; grows = 1 }
      exit grows
    }' "$1"
}

# Waiting. A test may change these seconds, and redefine can_still_succeed to stop early.
wait_limit=300 wait_interval=1
can_still_succeed() { true; }

# within SECONDS COMMAND...: repeats the command until it succeeds.
within() {
  local output code deadline=$((SECONDS + $1))
  until capture "${@:2}" && [ "$code" = 0 ]; do
    if ((SECONDS >= deadline)) || ! can_still_succeed; then
      unexpected "'${*:2}' to succeed within $1 s" || return 1
    fi
    sleep "$wait_interval"
  done
}
eventually() { within "$wait_limit" "$@"; }
await() { eventually "$@" || fail "gave up waiting for: $*"; }

# Checks that let the test continue after a failure. Such a test ends with report_checks.
checks=0 failures=0

# check_that DESCRIPTION COMMAND...
check_that() {
  local began=$SECONDS verdict=ok
  checks=$((checks + 1))
  { [ $# -ge 2 ] && "${@:2}"; } || verdict=FAILED failures=$((failures + 1))
  echo "== $verdict ($((SECONDS - began)) s): $1"
}
check() { check_that "$*" "$@"; }
report_checks() { echo "$failures of $checks checks failed"; ((checks > 0 && failures == 0)); }

# follow NUMBER: runs that block of the page $tutorial, and stops at the first command that fails. The test defines
# 'adapt LINE', which prints the command to run in its place.
follow() {
  local block line
  block=$(awk -v wanted="$1" '/^```sh/ { inside = ++block == wanted; next } /^```/ { inside = 0 } inside' "$tutorial")
  [ -n "$block" ] || fail "the tutorial has no block $1"
  while IFS= read -r -u 3 line; do
    say "$line"
    line=$(adapt "$line") && eval "$line" || return
  done 3<<< "$block"
}

# Labs. The test sets $binary and $lab; use_lab sets $kubeconfig and $root.
trireme() { "$binary" "$@" --name "$lab"; }
lab() { "$binary" lab "$1" --name "$lab" "${@:2}"; }
lab_exists() { [ -e "${TRIREME_LABS:-/var/lib/trireme-labs}/$lab" ]; }
require_new_lab() { if lab_exists; then usage_error "the lab $lab already exists"; fi; }
use_lab() { kubeconfig=$(trireme kubeconfig) || exit; root=${kubeconfig%/*}; }
data() { echo "$root/$1/data"; }
on() { lab exec "$1" -- timeout --foreground 900 "$binary" "${@:2}" --data-dir "$(data "$1")"; }
config() { on server-1 config "$@"; }
k() { kubectl --kubeconfig "$kubeconfig" --request-timeout=5s "$@"; }

# save_lab_logs DIRECTORY: as many as there are, because cleanup must continue.
save_lab_logs() {
  lab ls -o json | jq -r '.machines[] | "\(.name) \(.dataDir)"' | while read -r machine directory; do
    mkdir -p "$1" && cp -rT "$directory/logs" "$1/$machine"
  done || true
}

lab_host_address() { lab ls -o json | jq -r '.machines[0].address | sub("[0-9]+$"; "254")'; }

# receive_notifications FILE: appends their texts to it, and sets $receiver to a process that outlives the machines.
receive_notifications() {
  python3 -u -c '
import http.server, json, socketserver, sys
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"])
        self.send_response(204)
        self.end_headers()
server = socketserver.ThreadingTCPServer((sys.argv[1], 0), Hook)
print("http://%s:%d/" % server.server_address)
server.serve_forever()' "$(lab_host_address)" >> "$1" 2> /dev/null &
  receiver=$!
  await prints '^http' cat "$1"
  head -1 "$1" | config set --from-file notifyWebhook=-
  : > "$1"
}

# serve_s3 ADDRESS: starts MinIO on port 19000 with the data in ./s3 and the AWS_ credentials, and sets $minio to it.
serve_s3() {
  MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_BROWSER=off MINIO_UPDATE=off \
    minio server --quiet --config-dir "$PWD/minio" --address "$1:19000" "$PWD/s3" >> minio.log 2>&1 &
  minio=$!
}

# call_s3 METHOD URL [FLAG-OF-CURL...]
call_s3() {
  curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X "$@"
}

# The EXTRA_PACKAGES of bare hosts that run Ceph and mount its volumes.
storage_host_packages=ceph-common,ceph-mon,ceph-mgr,ceph-mds,ceph-osd,ceph-fuse,qemu-system-common,qemu-utils,qemu-block-extra,xfsprogs,nftables,iproute2,procps,conntrack,keepalived

# serve_registry REGISTRY: starts a mirror of it with the data in ./registry, and makes the lab use that.
# Sets $registry to the process, and $mirror to its URL.
serve_registry() {
  mirror=http://$(lab_host_address):15000 || return
  echo "{version: 0.1, storage: {filesystem: {rootdirectory: '$PWD/registry'}}, http: {addr: '${mirror#*//}'}}" > registry.yaml
  docker-registry serve registry.yaml &> registry.log &
  registry=$!
  echo "mirrors: {'$1': {endpoint: ['$mirror']}}" > registries.yaml
  await curl -fsS --noproxy '*' "$mirror/v2/"
  config set --from-file "registries=$PWD/registries.yaml"
}

# push_image REGISTRY-URL NAME DIRECTORY: uploads the directory as NAME:1, through files in the current one.
push_image() {
  local file location
  tar cf layer -C "$3" . || return
  jq -n --arg layer "sha256:$(sha256sum layer | cut -c1-64)" '{architecture: "amd64", os: "linux", rootfs: {type: "layers", diff_ids: [$layer]}}' > config
  for file in config layer; do
    location=$(curl -fsS --noproxy '*' -X POST -o /dev/null -w '%header{location}' "$1/v2/$2/blobs/uploads/") &&
      curl -fsS --noproxy '*' -T $file "$location&digest=sha256:$(sha256sum $file | cut -c1-64)" || return
    jq -n --arg digest "sha256:$(sha256sum $file | cut -c1-64)" --argjson size "$(stat -c %s $file)" '{digest: $digest, size: $size}' > $file.json
  done
  jq -s '{schemaVersion: 2, config: (.[0] + {mediaType: "application/vnd.oci.image.config.v1+json"}), layers: [.[1] + {mediaType: "application/vnd.oci.image.layer.v1.tar"}]}' \
    config.json layer.json | curl -fsS --noproxy '*' -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' --data-binary @- "$1/v2/$2/manifests/1"
}
