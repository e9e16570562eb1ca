using Trireme.Ceph.Mounts;

namespace Trireme.Lab.Machines;

/// <summary>Kills a machine's processes and releases what they leave in the kernel, which the host shares.</summary>
/// <remarks>
/// A replicated volume may be a file system on a loop device on a FUSE file. Its FUSE server dies before anything is
/// unmounted, so dirty pages are discarded as in a real power cut. Only sysfs and procfs are searched, because
/// <c>losetup --list</c> would block on the volumes of any hung machine.
/// </remarks>
internal static class PowerCut
{
    /// <summary>Shell lines that detach the volumes' loop devices whose FUSE file is no longer mounted.</summary>
    /// <remarks>Such a file has the path "/". An open device keeps its number between the check and losetup.</remarks>
    public const string ReleaseOrphansScript = $$"""
        is_orphan() {
          grep -qsx {{LoopDevice.MarkerSizeLimit}} "/sys/block/$1/loop/sizelimit" || return 1
          read -r file < "/sys/block/$1/loop/backing_file" || return 1
          case $file in
            / | "/ (deleted)") return 0 ;;
            /loop* | /dev/loop*) is_orphan "${file##*/}" ;;
            *) return 1 ;;
          esac
        }
        for loop in $(grep -lsx {{LoopDevice.MarkerSizeLimit}} /sys/block/loop*/loop/sizelimit | cut -d/ -f4); do
          is_orphan "$loop" && (is_orphan "$loop" && losetup --detach "/dev/$loop") < "/dev/$loop" || :
        done
        """;

    /// <summary>Shell lines that end the machine whose PID 1 is <c>$init</c>, and wait up to 10 s for that.</summary>
    /// <param name="dataDirectory">The machine's data directory.</param>
    /// <param name="thaw">A shell line that thaws the machine, since a frozen process cannot die.</param>
    public static string Script(string dataDirectory, string thaw) =>
        $$"""
            data=$(realpath -m "{{dataDirectory}}") || data="{{dataDirectory}}"
            loops() { grep -lsF "$data/" /sys/block/loop*/loop/backing_file | cut -d/ -f4; }
            fuse_connections() { grep -E ' - fuse[. ]' | cut -d' ' -f3 | cut -d: -f2; }
            # PID 1 is gone only after all other processes of its namespace.
            ends_within() { i=0; while [ -e "/proc/$init" ]; do [ $((i+=1)) -le "$1" ] || return 1; sleep 0.01; done; }
            parent=$(sed -n 's/^PPid:\s*//p' "/proc/$init/status")

            # A loop device shows the path of its file only while the mount namespace exists.
            [ -z "$(loops)" ] || command exec 7< "/proc/$init/ns/mnt"
            kill -KILL "$init"
            {{thaw}}
            if ! ends_within 200; then
              # A FUSE server that waits for its own file system outlives SIGKILL. The host's mounts are left alone.
              for connection in $(grep -F " $data/" "/proc/$parent/mountinfo" | fuse_connections); do
                fuse_connections < /proc/self/mountinfo | grep -qx "$connection" || unshare --mount /bin/sh -c \
                  'mount -t fusectl fusectl "$0"; echo 1 > "$0/$1/abort"' /sys/fs/fuse/connections "$connection"
              done
              ends_within 800
            fi
            for loop in $(loops); do losetup --detach "/dev/$loop"; done
            exec 7<&-
            {{ReleaseOrphansScript}}
            """;
}
