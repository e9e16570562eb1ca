# The step 'quotas' of tests/system/kernel-volumes: the size of local volumes, on XFS and on ext4.
# shellcheck shell=bash
local_volumes=/var/lib/trireme/kubelet/local-volumes

volume_of() { k get pvc "$1" -o 'jsonpath={.spec.volumeName}'; }
enforce() { kubectl annotate --overwrite pv "$(volume_of "$1")" "trireme.dev/enforce-size=$2" > /dev/null; }
user_of() { pod "$1" "persistentVolumeClaim: {claimName: $1}" && ready "$1"; }
write() { inside "$1" "dd if=/dev/zero of=/v/$2 bs=1M count=$3 conv=fsync"; }
is_full() { refused 'quota exceeded|No space left' write "$@" && inside "$1" "rm /v/$2"; }

small_claim() {
  create v1 PersistentVolumeClaim "$1" 'accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}'
  user_of "$1"
}

# test_quotas TYPE MKFS-OPTIONS: the file system first has no quotas.
test_quotas() {
  local old=old-$1 new=new-$1 disk=/$1.img
  guest "modprobe -a loop quota_v2; truncate -s 2G $disk; mkfs.$1 -q $2 $disk; mkdir -p $local_volumes; mount $disk $local_volumes"
  small_claim "$old"
  write "$old" large 24 2> /dev/null
  inside "$old" 'rm /v/large; mkdir /v/a /v/b; echo kept > /v/a/file; ln -s a /v/link; ln -s file /v/a/link'
  write "$old" a/data 10 2> /dev/null
  enforce "$old" true
  await event "$old" 'not mounted with project quotas'
  kubectl annotate pv "$(volume_of "$old")" trireme.dev/enforce-size- > /dev/null
  remove pod "$old"
  await guest "umount $local_volumes; [ -z \"\$(losetup -j $disk)\" ]"
  guest "mount -o prjquota $disk $local_volumes"

  small_claim "$new"
  write "$new" first 10 2> /dev/null
  is_full "$new" second 10
  k patch pvc "$new" -p '{"spec": {"resources": {"requests": {"storage": "32Mi"}}}}' > /dev/null
  await event "$new" FileSystemResizeSuccessful
  write "$new" second 10 2> /dev/null
  is_full "$new" third 20
  enforce "$new" false
  await write "$new" third 20
  ok "quotas on $1: a new volume is limited, grows, and can be released"

  user_of "$old"
  write "$old" large 24 2> /dev/null
  inside "$old" 'rm /v/large'
  enforce "$old" true
  await event "$old" 'it is in use'
  remove pod "$old"
  user_of "$old"
  is_full "$old" more 10
  # Unlike mv, the system call does not copy between projects.
  guest "cd $local_volumes/$(volume_of "$old"); perl -e 'rename(\$_, \"b/\" . \$n++) or die \"\$_: \$!\" for qw(a/file a/link link a)'; grep kept b/0"
  ok "quotas on $1: an older volume is limited only on request, and its files and links can still be renamed"

  remove pod "$old" "$new"
  remove pvc "$old" "$new"
  await guest "[ \$(ls $local_volumes/.deleted | wc -l) = 2 ]"
  trireme trash purge --yes > /dev/null
  await guest "! ls -d $local_volumes/pvc-* || exit 1"
  await guest "umount $local_volumes"
}

step_quotas() {
  test_quotas xfs ''
  test_quotas ext4 '-O quota,project'
}
