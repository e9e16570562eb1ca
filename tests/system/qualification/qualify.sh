# The part of tests/system/run that holds a qualification to one build, and records what that build did.
# shellcheck shell=bash disable=SC2154

# It exists while a step runs, so that the next run can account for a runner that was killed.
running_step=$checkout/artifacts/.qualification.step

# How the system tests, the benchmarks, xunit and ./test report a failure.
failure_pattern='^== FAILED|^[a-z-]+: FAILED|MISSED|  FAIL  |\[FAIL\]|[0-9] passed,? +[1-9][0-9]* failed'

# qualification COMMAND ARGUMENT...: a function of __main__.py.
qualification() { env -C "$checkout" python3 -B -X utf8 "$system/qualification" "$@" <<< "$(catalog)"; }

refuse() { echo "run: $*" >&2; exit 2; }
checksum() { sha256sum < "$1" | cut -c1-64; }
copy_of() { echo "$checkout/artifacts/qualification-${1:0:12}/trireme"; }
has_skipped_tests() { grep -qaE '^[0-9]+ passed, [0-9]+ failed, [1-9][0-9]* skipped$' "$1"; }
is_intact() { [[ -f $(copy_of "$1") && $(checksum "$(copy_of "$1")") == "$1" ]]; }

lock_record() {
  require python3 git flock
  mkdir -p "$checkout/artifacts" && exec 9> "$checkout/artifacts/.qualification.lock" || exit 1
  flock -n 9 || refuse "a qualification is running in this checkout"
}

# has_sources_of COMMIT: whether the checkout would build the same product.
has_sources_of() {
  local paths=(src 'Directory.*.props' global.json eng/bundle)
  git -C "$checkout" diff --quiet "$1" -- "${paths[@]}" 2> /dev/null &&
    outputs '' git -C "$checkout" ls-files --others --exclude-standard -- "${paths[@]}" 2> /dev/null
}

# Prints the variables of the environment that a test reads, and that can therefore shorten it or select its parts.
test_settings() {
  local name
  for name in $(grep -rhoIsE '\$\{[A-Z][A-Z0-9_]*:?[-=+]' "$system" "$checkout/bench" | tr -d '${:=+-' | sort -u); do
    case $name in
      CLEANUP_SECONDS | CONFORMANCE_IMAGES | HOME | LAB | MIRROR | PATH | TMPDIR | TRIREME_ENGINES | TRIREME_LABS) continue ;;
    esac
    printenv "$name" | grep -q . || continue
    # The record is published, so it gets no paths or addresses.
    if [[ ${!name} =~ ^[A-Za-z0-9\ *_-]+$ ]]; then echo "$name=${!name}"; else echo "$name"; fi
  done
}

note_running_step() {
  checkout_before=$(describe_checkout)
  local variables=(name lab results work version commit sha256 settings checkout_before)
  declare -p "${variables[@]}" > "$running_step.new" && sync "$running_step.new" &&
    mv "$running_step.new" "$running_step" || fail "$running_step could not be written"
}

# A step or a lab that outlived its runner would disturb the next steps.
record_killed_step() {
  # shellcheck disable=SC1090
  source "$running_step"
  local survivor
  survivor=$(ps -wweo sid=,args= | WORK=" $work " awk 'index($0, ENVIRON["WORK"]) { print $1; exit }')
  [ -z "$survivor" ] || refuse "the step $name of a killed run is still running: end it with 'pkill -s $survivor'"
  if lab_exists; then refuse "a killed run has left its lab: remove it with 'trireme down --name $lab'"; fi
  add_to_record "$name" failed 0 'interrupted: the runner was killed'
  rm -rf --one-file-system "$work"
}

# Sets $judged to the steps that decide the exit code, and $selected to those that will run.
plan_qualification() {
  local pending
  lock_record
  [ ! -e "$running_step" ] || (record_killed_step) || exit
  pending=$(qualification pending) || exit
  mapfile -t settings < <(test_settings; [ -z "$time_limit" ] || echo "--time-limit $time_limit")
  judged=("${selected[@]}") resumed=''
  [ ${#selected[@]} = 0 ] || return 0
  [ ${#settings[@]} = 0 ] || refuse "name the steps that are to run with ${settings[*]}; they will count as aided"
  judged=("${names[@]}")
  read -ra selected <<< "$pending"
  [ -n "$binary" ] || resumed=$(qualification last_build) || exit
}

# Sets $version, $commit and $sha256, and $binary to a copy that later builds of the checkout leave alone.
pin_build() {
  local given=$binary wanted='' reported
  if [ -n "$resumed" ]; then
    read -r version commit wanted <<< "$resumed"
    has_sources_of "$commit" || refuse "the sources have changed since $version, the record's build. Name the steps to" \
      "repeat with a new build, continue with --binary, or delete tests/qualification.jsonl to start again"
    [ ${#selected[@]} -gt 0 ] || return 0
    if is_intact "$wanted"; then binary=$(copy_of "$wanted"); fi
  fi
  provide_binary || [ -z "$interrupted" ] || exit 130
  [ -n "$binary" ] || fail "the build failed: see $results/build.log"
  [[ $binary == */trireme ]] || refuse "the binary must be named trireme, in a directory of its own"
  reported=$("$binary" --version)
  [[ $reported =~ ^([0-9]+\.[0-9]+\.[0-9]+)\+([0-9a-f]{40})$ ]] ||
    refuse "$binary is not the native build of a commit: its version is '$reported'"
  version=${BASH_REMATCH[1]} commit=${BASH_REMATCH[2]} sha256=$(checksum "$binary")
  [ -n "$given" ] || has_sources_of "$commit" ||
    refuse "the sources differ from the build's commit ${commit:0:12}: commit them, and run 'eng/publish --native'"
  [ "${wanted:-$sha256}" = "$sha256" ] ||
    refuse "the record's binary is gone, and the checkout's differs: pass --binary to continue with either"
  qualification check_build "$version" "$sha256" "${selected[@]}" || exit
  keep_copy || fail "$binary could not be copied"
  # The copy takes its engines from the directory beside its own.
  (cd "$checkout" && eng/install build && eng/engines --locked artifacts/trireme-engines) &> "$results/engines.log" 9>&- ||
    fail "the engines could not be built: see $results/engines.log"
  say "qualifying $version, commit ${commit:0:12}, SHA-256 $sha256"
}

# With the files beside it, as eng/release packages them.
keep_copy() {
  local copy
  copy=$(copy_of "$sha256")
  if ! is_intact "$sha256"; then
    cp -rT --remove-destination "${binary%/*}" "${copy%/*}" && is_intact "$sha256" || return
  fi
  binary=$copy
}

describe_host() {
  echo "$(nproc) cores of $(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | grep -m1 . || uname -m)," \
    "$(awk '$1 == "MemTotal:" { printf "%.0f", $2 / 2^20 }' /proc/meminfo) GiB, Linux $(uname -r | cut -d. -f1,2)"
}

# The qualification itself changes the record and the pages. Tests follow the tutorials.
list_uncommitted() {
  git -C "$checkout" status --porcelain -uno -- . ':!README.md' ':!docs' ':!tests/qualification.*' &&
    git -C "$checkout" status --porcelain -- src tests bench eng docs/tutorials ':!tests/qualification.*'
}

describe_checkout() {
  git -C "$checkout" rev-parse HEAD | tr -d '\n'
  outputs '' list_uncommitted 2> /dev/null || echo ', modified'
}

# The commit at the start of the step, marked as modified if the checkout was so at its start or its end.
describe_tested_checkout() {
  local now
  now=$(describe_checkout)
  local before=${checkout_before:-$now}
  if [[ $before$now == *modified* ]]; then echo "${before%, modified}, modified"; else echo "$before"; fi
}

# The record outlives the logs.
first_failures() { grep -asE -m 5 "$failure_pattern" "$results/$1.log" | cut -c1-200; }

# add_to_record NAME RESULT SECONDS DETAIL
add_to_record() {
  local result=$2 subject=source
  case $2:$4 in
    skipped:interrupted) return ;;
    skipped:*) result='not run' ;;
    # A test goes on after a failed check, so stopping it must not hide one.
    failed:interrupted*) grep -qsE "$failure_pattern" "$results/$1.log" || result=interrupted ;;
  esac
  [ "$result" != failed ] || first_failures "$1" >> "$work/summary"
  if uses_binary "$1"; then subject=binary; fi
  qualification add "$work/summary" "step=$1" "result=$result" "detail=$4" "seconds=$3" \
    "date=$(date -u -d "$3 seconds ago" +%FT%RZ)" "version=$version" "commit=$commit" "sha256=$sha256" \
    "sources=$(git -C "$checkout" rev-parse -q --verify "$commit:src" || echo "$sha256")" \
    "subject=$subject" "checkout=$(describe_tested_checkout)" "host=$(describe_host)" "${settings[@]/#/help=Run with }" ||
    fail "the result of $1 could not be recorded"
  rm -f "$running_step"
  checkout_before=''
  # A step compares the pages with the record. A page that cannot be written is reported again at the end.
  qualification write_pages
  is_intact "$sha256" || fail "the binary has changed, so no further step can run"
}
