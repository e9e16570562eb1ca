# Sourced by ./test and .ci/run: reads tests/shards.txt.

shard_names() { awk '$1 == "shard" { print $2 }' tests/shards.txt; }

# shard_field NAME FIELD: its words, one on each line.
shard_field() {
  awk -v name="$1" -v field="$2" '
    $1 == "shard" { current = $2 }
    current == name && $1 == field { for (i = 2; i <= NF; i++) print $i }' tests/shards.txt
}

shard_build() { shard_field "$1" build | grep . || echo aot; }

list_shards() {
  local name
  for name in $(shard_names); do
    printf '%-12s %2d min  %s\n' "$name" "$(shard_field "$name" minutes)" "$(shard_field "$name" about | paste -sd ' ')"
  done
}

# shard_is_touched NAME FILES: by a change to one of its paths, or to one of its tests.
shard_is_touched() {
  grep -qFf <(
    shard_field "$1" paths
    shard_field "$1" tests | sed 's/Tests\..*/Tests/; y|.|/|; s|^|tests/Trireme.EndToEnd/|'
  ) <<< "$2"
}

# shards_in_order TURN FILES: those that the files touch come first. Each turn starts one shard later.
shards_in_order() {
  local names name others=() first
  mapfile -t names < <(shard_names)
  first=$(($1 % ${#names[@]}))
  for name in "${names[@]:first}" "${names[@]:0:first}"; do
    if shard_is_touched "$name" "$2"; then echo "$name"; else others+=("$name"); fi
  done
  printf '%s\n' "${others[@]}"
}
