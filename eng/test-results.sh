# Sourced by ./test: keeps the log, the XML and the counts of each run, and adds them up.
results=artifacts/test-results
expected=()

say() { printf '%s  %s\n' "$(date +%T)" "$*"; }

# expect NAME: a run counts as failed until it has reported.
expect() {
  mkdir -p $results
  rm -f "$results/$1.xml"
  echo "it did not start" > "$results/$1.log"
  echo 0 1 0 > "$results/$1.counts"
  expected+=("$1")
}

# report NAME PASSED FAILED SKIPPED SECONDS
report() {
  echo "$2 $3 $4" > "$results/$1.counts"
  say "$(printf '%-32s %4d passed %3d failed %3d skipped  %4d s' "$@")"
}

# record_check NAME COMMAND...: one check, judged by its exit code.
record_check() {
  local start=$SECONDS failed=0
  "${@:2}" > "$results/$1.log" 2>&1 || failed=1
  report "$1" $((1 - failed)) $failed 0 $((SECONDS - start))
}

# record NAME COMMAND...: a test project that writes NAME.xml.
record() {
  local start=$SECONDS xml=$results/$1.xml code totals passed failed skipped
  "${@:2}" > "$results/$1.log" 2>&1
  code=$?
  totals=$(grep -so '<assembly [^>]*' "$xml" | head -1)
  count() { if [[ $totals =~ \ $1=\"([0-9]+) ]]; then echo "${BASH_REMATCH[1]}"; else echo 0; fi; }
  passed=$(count passed) failed=$(($(count failed) + $(count errors))) skipped=$(count skipped)
  # A run that broke off or found no test is a failure, whatever it had counted.
  if [ $failed = 0 ] && { [ $code != 0 ] || [ "$passed" = 0 ]; }; then failed=1; fi
  report "$1" "$passed" $failed "$skipped" $((SECONDS - start))
  grep -so '<test [^<]*' "$xml" | awk -F'"' '
    { for (i = 1; i < NF; i += 2) field[$i] = $(i + 1) }
    field[" time="] + 0 >= 45 { printf "%42d s  %s\n", field[" time="], field[" method="] }' | sort -rn
}

summarize() {
  local name counts passed=0 failed=0 skipped=0 failures=()
  for name in "${expected[@]}"; do
    read -ra counts < "$results/$name.counts" || counts=(0 1 0)
    passed=$((passed + counts[0])) failed=$((failed + counts[1])) skipped=$((skipped + counts[2]))
    [ "${counts[1]}" = 0 ] || failures+=("$results/$name.log")
  done
  # CI may keep only the end of a long output, so the first failures are repeated there.
  [ $failed = 0 ] || cat "${failures[@]}"
  for name in "${failures[@]}"; do
    printf '\nWhat failed first in %s:\n' "$name"
    { grep -A12 -m3 -F -e '[FAIL]' -e 'timeout: sending signal' "$name" || tail -12 "$name"; } | cut -c1-400
  done
  echo "$passed passed, $failed failed, $skipped skipped"
  [ $failed = 0 ]
}
