# The host's side of SshSession, run as root by a POSIX shell.
#
# A request is a line "VERB COUNT", COUNT lines of arguments, and for 'receive' the bytes of a file. Arguments are data:
# nothing here evaluates them. The reply is the verb's output, its standard error as "@error" lines, and "@end CODE".
# When the client dies, the current verb still finishes, and the lock is held until it has.

export LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
unset KUBECONFIG
umask 022
cd /

# Not in /tmp, which may be small or mounted noexec.
stage=/var/lib/trireme-apply
receipt=/var/cache/trireme-release

has() { command -v "$1" > /dev/null; }
fail() { printf '%s\n' "$*" >&2; exit 1; }
checksum() { sha256sum < "$1" | cut -d' ' -f1; }

# Output goes to a file, so that a lost connection cannot kill a package manager with SIGPIPE.
quietly() { "$@" > $stage/log 2>&1 < /dev/null || { tail -n 8 $stage/log >&2; return 1; }; }

do_probe() {
  for tool in flock head sha256sum; do has $tool || fail "$tool is not installed"; done
  [ ! -r /etc/os-release ] || . /etc/os-release
  # Cloned disks share a machine ID, and containers a boot ID.
  echo "identity=$(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)"
  echo "machine=$(uname -m)"
  echo "id=${ID:-linux}"
  echo "version=${VERSION_ID:-}"
  echo "installed=$([ -e /usr/lib/trireme/trireme ] || [ -e /usr/local/lib/trireme/trireme ] && echo true)"
  if [ -e /usr/local/lib/trireme/trireme ]; then echo format=tarball
  elif has apt-get && has dpkg; then echo format=deb
  elif has rpm; then echo format=rpm
  else echo format=tarball
  fi
}

do_clock() { date +%s.%N; }

# receive SIZE SHA256 NAME
do_receive() {
  # All of it is read even if the disk is full: the rest must not pass for requests.
  { timeout 3600 head -c "$1" || kill $$; } | {
    mkdir -p "$(dirname "$stage/$3")" && cat > "$stage/$3" || { cat > /dev/null; exit 1; }
  }
  [ "$(checksum "$stage/$3")" = "$2" ] || fail "$3 does not match its checksum after the upload"
}

is_registered() {
  case $1 in
    deb) [ "$(dpkg-query -W -f '${db:Status-Status}' "$2")" = installed ] ;;
    rpm) rpm --quiet -q "$2" ;;
  esac
}

# The receipt saves the upload when a run is repeated. Arguments: FORMAT PREFIX SHA256
describe() { echo "$@"; find "$2"/lib/trireme* -type f -printf '%p %s %C@\n' | sort; }
do_write_receipt() { describe "$@" > $receipt; }
do_has_receipt() { is_registered "$1" trireme && [ "$(describe "$@")" = "$(cat $receipt)" ]; }

# The remaining package verbs take FORMAT PREFIX NAME.
do_unpack() {
  mkdir -p "$stage/root$2"
  cd $stage/root
  case $1 in
    deb) dpkg-deb --extract "$stage/$3" . ;;
    tarball) tar -C ".$2" --strip-components=1 -xzf "$stage/$3" ;;
    rpm) if has cpio; then rpm2cpio "$stage/$3" | cpio --quiet -id; else rpm2archive - < "$stage/$3" | tar -xz; fi ;;
  esac
}

do_is_installed() {
  is_registered "$1" trireme && [ -x "$2/bin/trireme" ] || exit 1
  cd "$stage/root$2"
  find lib/trireme* -type f -exec sha256sum {} + | (cd "$2" && sha256sum --check --status)
}

# Private package lists, so that planning leaves the host's own untouched. Its sources are the last resort.
apt() {
  mkdir -p $stage/lists/partial $stage/none && : >> $stage/bundled.list
  [ -e $stage/use-archive ] ||
    set -- -o Dir::Etc::SourceList=$stage/bundled.list -o Dir::Etc::SourceParts=$stage/none "$@"
  quietly apt-get -q -y -o Dir::State::Lists=$stage/lists -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \
    -o Acquire::Languages=none -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold "$@"
}
apt_install() { apt install --reinstall --allow-downgrades --no-remove --no-install-recommends "$@"; }
rpm_install() { quietly rpm --upgrade --oldpackage --replacepkgs --replacefiles "$@"; }

do_missing_recommends() {
  dpkg-deb --field "$stage/$3" Recommends | tr , '\n' | while read -r name _; do
    [ -z "$name" ] || is_registered deb "$name" 2> /dev/null || echo "$name"
  done
}

# Further arguments of this and of 'install' are the distribution's packages to install with it.
do_can_install() {
  format=$1 file=$stage/$3
  shift 3
  case $format in
    deb) apt_install --simulate "$file" "$@" ;;
    rpm)
      if has dnf || has zypper; then return; fi
      [ $# = 0 ] || fail "install $* first"
      rpm_install --test "$file" ;;
  esac
}

# apt picks what the host lacks from the uploaded packages, and checks their versions before dpkg changes anything.
do_use_bundled_packages() {
  cd $stage/dependencies
  for file in *.deb; do
    dpkg-deb --field "$file"
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$file" "$(stat -c %s "$file")" "${file%.deb}"
  done > Packages
  echo "deb [trusted=yes] file:$stage/dependencies ./" > $stage/bundled.list
  apt update
}

do_use_host_archive() {
  : > $stage/use-archive
  apt -o Acquire::Retries=0 update
}

do_install() {
  format=$1 prefix=$2 file=$stage/$3
  shift 3
  case $format in
    deb)
      # After a power failure during an installation, apt refuses to work until this has run.
      [ -z "$(ls /var/lib/dpkg/updates)" ] || quietly dpkg --force-confold --configure -a || :
      apt_install "$file" "$@" ;;
    rpm)
      if [ $# = 0 ] && rpm_install --test "$file" 2> /dev/null; then rpm_install "$file"
      elif has dnf; then quietly dnf install -y "$file" "$@"
      else quietly zypper --non-interactive install --allow-unsigned-rpm "$file" "$@"
      fi ;;
    tarball)
      quietly tar -C "$prefix" --strip-components=1 --no-overwrite-dir -xzf "$file"
      find "$prefix"/lib/trireme* -type f -exec sync {} + ;;
  esac
}

# run INPUT PROGRAM ARGUMENT... The input may be secret. printf is built in, so it is on no command line.
do_run() {
  input=$1
  shift
  printf '%s\n' "$input" | "$@"
}

# The same for a command that reports its progress on standard error.
do_follow() { do_run "$@" 2>&1; }

# lock SECONDS
lock() {
  (umask 077 && : >> /run/trireme-apply.lock)
  exec 9>> /run/trireme-apply.lock
  flock -w "$1" 9 || return 1
  trap 'rm -rf $stage' EXIT
  rm -rf $stage
  mkdir $stage || exit
}

serve() {
  trap exit HUP PIPE TERM
  exec 3>&1
  printf '\n@end 0\n'
  # An idle client sends empty lines. One that vanished without closing the connection must not keep the lock.
  while request=$(timeout 180 sh -c 'read -r line && echo "$line"'); do
    [ -n "$request" ] || continue
    set --
    while [ $# -lt "${request#* }" ]; do
      IFS= read -r argument || exit
      set -- "$@" "$argument"
    done
    errors=
    case $request in
      'lock 1') lock "$1" ;;
      *) errors=$(exec 2>&1 >&3 3>&- 9>&-; set -e; "do_${request% *}" "$@") ;;
    esac
    code=$?
    echo
    [ -z "$errors" ] || printf '%s\n' "$errors" | sed 's/^/@error /'
    echo "@end $code"
  done
}

serve; exit
