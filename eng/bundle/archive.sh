# Sourced by eng/engines: downloads files from Debian's archive, and finds the current ones in its signed indexes.
# apt runs with private state, so the system's packages, sources and pins neither matter nor change.

runc_source=golang-github-opencontainers-runc-dev
lock_field() { awk -v name="$1" '$1 == name { print $2 }' "$lock"; }

# The aliases outlive every code name.
suites=${TRIREME_DEBIAN_SUITES:-$(lock_field suite) stable testing unstable}

system_mirrors() (
  source /etc/os-release
  [ "$ID" = debian ] || exit 0
  apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
    awk -v suite="${VERSION_CODENAME:-}" '$2 == suite && $3 == "main" && !/^cdrom:/ { sub("/$", "", $1); print $1 }'
)

mirrors=${TRIREME_DEBIAN_MIRRORS:-} snapshot=
if [ -z "$mirrors" ]; then
  mirrors=$({ system_mirrors || true; echo http://deb.debian.org/debian; } | awk '!seen[$0]++')
  snapshot=http://snapshot.debian.org/archive/debian/$(lock_field snapshot)
fi

# Of the system's settings only those for reaching mirrors apply, such as proxies.
{
  apt-config dump | grep '^Acquire::' | grep -viE '^Acquire::(Allow|IndexTargets|Languages|GzipIndexes)' || true
  printf 'Dir::Etc::%s "/dev/null";\n' main parts preferences preferencesparts sourceparts
  printf '%s "%s";\n' Dir::State::status /dev/null Dir::Cache::srcpkgcache '' APT::Sandbox::User "$(id -un)" \
    Acquire::Languages none Acquire::Retries 2 Acquire::http::Timeout 30 APT::Update::Error-Mode any
} > "$work/apt.conf"
export APT_CONFIG=$work/apt.conf

# locked_files GROUP
locked_files() {
  awk -v group="$1" -v arch="$arch" -v host="on-$host" '$1 == group && ($2 == "all" || $2 == arch || $2 == host)' "$lock"
}

# files_of LIST...
files_of() { awk -v cache="$cache" '{ print cache "/files/" $5 }' "$@"; }

# intact DIR LIST: the checksums in LIST whose files in DIR match.
intact() {
  awk '{ print $5 "  " $5 }' "$2" | (cd "$1" && sha256sum --check 2> /dev/null) | sed -n 's/: OK$//p' || true
}

# download LIST: checksums decide, so neither the mirror nor the cache needs to be trusted.
download() {
  local mirror checksum path present requests
  [ -s "$1" ] || return 1
  for mirror in $mirrors $snapshot none; do
    present=$(intact "$cache/files" "$1") requests=()
    while read -r _ _ _ _ checksum path; do
      [[ $present != *"$checksum"* ]] || continue
      rm -f "$cache/files/$checksum"{,.FAILED}
      requests+=("${mirror/#file:/copy:}/${path//+/%2b}" "$cache/files/$checksum" "SHA256:$checksum")
    done < "$1"
    [ ${#requests[@]} -gt 0 ] || return 0
    [ "$mirror" != none ] || return 1
    /usr/lib/apt/apt-helper download-file "${requests[@]}" > "$work/log" 2>&1 || say "$(grep -m1 '^E:' "$work/log")"
  done
}

# The host's keyring may be too old for the archive, as on Ubuntu 22.04, and so may the locked one. Either will do.
keyring() {
  if [ ! -e "$work/keyring.gpg" ]; then
    locked_files keyring > "$work/keyring"
    ! download "$work/keyring" || dpkg-deb --extract "$(files_of "$work/keyring")" "$work/keys"
    cat {"$work/keys",}/usr/share/keyrings/debian-archive-keyring.{gpg,pgp} > "$work/keyring.gpg" 2> /dev/null
  fi
  echo "$work/keyring.gpg"
}

apt_in_suite() {
  "$1" -o Dir::State="$index" -o Dir::Cache="$index" -o Dir::Etc::sourcelist="$index/list" \
    -o APT::Architecture="$arch" -o APT::Architectures="$arch,$host" "${@:2}"
}

# open_suite SUITE [deb-src]: selects the index that the resolve functions read.
open_suite() {
  local mirror type=${2:-deb}
  index=$work/index-$1-$type-$arch
  [ ! -d "$index" ] || { [ -e "$index/verified" ]; return; }
  mkdir -p "$index"/{lists,archives}/partial
  cp "${TRIREME_DEBIAN_KEYRING:-$(keyring)}" "$trusted_keys" || return 1
  for mirror in $mirrors; do
    echo "$type [signed-by=$trusted_keys] $mirror $1 main" > "$index/list"
    if apt_in_suite apt-get update > "$work/log" 2>&1; then
      touch "$index/verified"
      return 0
    fi
    say "skipping the suite $1: $(grep -m1 '^E:' "$work/log")"
    ! grep -qE 'NO_PUBKEY|Missing key' "$work/log" ||
      say "its signing key is unknown: update debian-archive-keyring, or set TRIREME_DEBIAN_KEYRING"
  done
  return 1
}

# resolve GROUP PACKAGE...: prints their lines for the lock.
resolve() {
  apt_in_suite apt-cache show --no-all-versions "${@:2}" 2> /dev/null | awk -v group="$1" '
    /^[A-Z]/ { f[$1] = $2 }
    /^$/ { print group, f["Architecture:"], f["Package:"], f["Version:"], f["SHA256:"], f["Filename:"] }' | grep .
}

resolve_runc() {
  local needed go
  resolve runc $runc_source || return 1
  needed=$(apt_in_suite apt-get install --simulate --no-install-recommends $runc_source golang-go |
    awk '$1 == "Inst" { print $2 }' | grep -vx $runc_source | sort) || return 1
  go=$(grep -E '^golang-[0-9.]+-go$' <<< "$needed" | tail -1)
  resolve runc $(grep '^golang-.*-dev$' <<< "$needed") "${go%-go}-src" musl-dev linux-libc-dev &&
    resolve runc "$go:$host" | awk '{ $2 = "on-" $2; print }'
}

# From the stable suite, whose files stay for years.
resolve_libseccomp() {
  open_suite stable deb-src && apt_in_suite apt-cache showsrc libseccomp | awk '
    /^[A-Z]/ { f[$1] = $2 }
    length($1) == 64 && $3 ~ /\.orig\.tar\.gz$/ { checksum = $1; file = $3 }
    /^$/ { print "libseccomp all libseccomp", f["Version:"], checksum, f["Directory:"] "/" file }' |
    sort -Vk4 | tail -1 | grep .
}

# The smallest package of each source that the engines were built with.
resolve_notices() {
  local suite
  for suite in $suites; do
    open_suite "$suite" || continue
    apt_in_suite apt-cache show "${engines[@]}" | sed -n 's/^.*Built-Using: //p' | tr , '\n' > "$work/libraries"
    [ -s "$work/libraries" ] || continue
    apt_in_suite apt-cache dumpavail | awk '
      NR == FNR { wanted[$1]; next }
      $1 == "Package:" { name = source = $2 }
      $1 == "Source:" { source = $2 }
      $1 == "Architecture:" { arch = $2 }
      $1 == "Size:" && arch == "all" && source in wanted { print source, $2, name }' "$work/libraries" - |
      sort -k1,1 -k2n | awk '!seen[$1]++ { print $3 }' > "$work/names"
    ! resolve notices $(< "$work/names") || return 0
  done
  return 1
}

# select_files GROUP: downloads the locked files, or else the current ones, and lists them in $work/GROUP.
select_files() {
  locked_files "$1" > "$work/$1"
  ! download "$work/$1" || return 0
  [ -z "$locked" ] || return 1
  [ "$1" = notices ] || tested=false
  ("resolve_$1") > "$work/$1" && download "$work/$1"
}

# write_lock SUITE
write_lock() {
  local engine arch host suites=$1
  for arch in amd64 arm64; do
    host=$arch
    open_suite "$1" || fail "cannot read the suite $1"
    for engine in "${engines[@]}"; do
      if [ "$engine" = runc ]; then resolve_runc; else resolve "$engine" "$engine"; fi || fail "$1 has no $engine"
    done
    resolve keyring debian-archive-keyring
    resolve_notices
  done > "$work/lines"
  echo "# Written by 'eng/engines --update-lock'. Columns: group, architecture, package, version, SHA-256, path."
  echo "suite $1"
  # The snapshot of an archive run is taken some time after its index is signed.
  date -u -d "$(sed -n 's/^Date: //p' "$index"/lists/*Release) + 6 hours" '+snapshot %Y%m%dT%H%M%SZ'
  resolve_libseccomp >> "$work/lines" || fail "the stable suite has no source of libseccomp"
  awk '!seen[$0]++' "$work/lines" | sort -sk1,1
}
