using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Lab.Machines;

/// <summary>A disk of a machine's own, which can be broken: ext4 in a sparse file, mounted at its data directory, where the host sees it too.</summary>
/// <remarks>A machine has none until it is given one, and keeps it until the lab is removed. All that breaks it throws <see cref="LabException"/> while it has none.</remarks>
public sealed class MachineDisk
{
    /// <summary>The folder that the file system has for itself.</summary>
    internal const string Reserved = "lost+found";

    // Twice the store's quota. The host gives only what is written.
    internal const long DefaultBytes = 16L << 30;

    // ext4 by itself writes a file out that replaces another by its name. Other file systems do not, and a program must not count on it.
    private const string Options = "loop,noauto_da_alloc,noinit_itable,errors=remount-ro";

    private const long KubeletReserveBytes = 256 << 20;

    private const nuint Shutdown = 0x8004587D; // EXT4_IOC_SHUTDOWN
    private const uint WithoutFlush = 2; // EXT4_GOING_FLAGS_NOLOGFLUSH
    private const int CloseOnExec = 0x80000; // O_CLOEXEC

    private readonly string _image;
    private readonly string _data;
    private readonly ControlGroups _groups;
    private readonly string _group;

    internal MachineDisk(string hostSide, string data, ControlGroups groups, string group) => (_image, _data, _groups, _group) = (Path.Combine(hostSide, "disk"), data, groups, group);

    /// <summary>What this host lacks for such disks; null when nothing.</summary>
    public static string? Lacks => !File.Exists("/dev/loop-control") ? "loop devices: 'modprobe loop'" : HostRequirements.IsOnPath("mkfs.ext4") ? null : "mkfs.ext4: 'apt-get install e2fsprogs'";

    /// <summary>Whether the machine has been given one.</summary>
    public bool Exists => File.Exists(_image);

    /// <summary>Whether it is of no use until the machine is switched off and on again.</summary>
    internal bool HasFailed => File.Exists(FailedMark);

    internal long SizeBytes { get; init; } = DefaultBytes;

    private string Size => $"{SizeBytes >> 10}K";

    private string FailedMark => _image + ".failed";

    private bool IsMounted => Exists && MountPoints.IsMountPoint(MountPoints.RealPath(_data));

    private string Root => IsMounted ? _data : throw new LabException($"{_data} is on the host's disk: disk faults need a lab created with --disk");

    private string Filler => Path.Combine(Root, "filler");

    // What halts or ends a file system takes any path in it. This one is gone with the mount, so that the host's own is never hit.
    private string Handle => Path.Combine(Root, Reserved);

    /// <summary>Takes all room that is left; the host gives none for it.</summary>
    public async Task FillAsync(CancellationToken cancellationToken)
    {
        // More than there is: it keeps what it got.
        var (_, said) = await HostCommand.TryRunAsync("fallocate", ["--length", Size, Filler], null, cancellationToken);

        // The kubelet answers a full disk by releasing its reserve.
        if (new DriveInfo(_data).AvailableFreeSpace > KubeletReserveBytes)
        {
            throw new LabException($"{_data} could not be filled: {said}");
        }
    }

    /// <summary>Takes all room but a share of the disk, from 0 to 1, until <see cref="MendAsync"/>. The host gives none for it.</summary>
    public async Task LeaveFreeAsync(double share, CancellationToken cancellationToken)
    {
        File.Delete(Filler);
        var disk = new DriveInfo(_data);
        if (disk.AvailableFreeSpace - (long)(disk.TotalSize * share) is > 0 and var excess)
        {
            await HostCommand.RunAsync("fallocate", ["--length", $"{excess}", Filler], cancellationToken);
        }
    }

    /// <summary>Lets the machine's processes wait for what they sync.</summary>
    /// <param name="writesPerSecond">What the disk takes of them all together; at least 2.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    public async Task SlowDownAsync(int writesPerSecond, CancellationToken cancellationToken) =>
        await HostCommand.ShellAsync(_groups.WriteLimitScript(_group, await DeviceAsync(cancellationToken), writesPerSecond), cancellationToken);

    /// <summary>Lets whoever writes hang, beyond the reach of signals.</summary>
    public Task StallAsync(CancellationToken cancellationToken) => HostCommand.RunAsync("fsfreeze", ["--freeze", Handle], cancellationToken);

    /// <summary>Reports an error of the disk to its file system, which takes no write from then on until the machine is started anew.</summary>
    public async Task FailAsync(CancellationToken cancellationToken)
    {
        var device = Path.GetFileName(MountPoints.RealPath($"/sys/dev/block/{await DeviceAsync(cancellationToken)}"));
        await File.WriteAllTextAsync(FailedMark, "", cancellationToken);
        await HostCommand.ShellAsync($"echo 'a fault of the lab' > /sys/fs/ext4/{device}/trigger_fs_error", cancellationToken);
    }

    /// <summary>Undoes <see cref="FillAsync"/>, <see cref="SlowDownAsync"/> and <see cref="StallAsync"/>. Does nothing where nothing is.</summary>
    public async Task MendAsync(CancellationToken cancellationToken)
    {
        await ReleaseAsync(cancellationToken);
        if (IsMounted && !HasFailed)
        {
            File.Delete(Filler);
        }
    }

    /// <summary>Lets those go on that wait for the disk: until then they cannot even be killed.</summary>
    internal async Task ReleaseAsync(CancellationToken cancellationToken)
    {
        if (IsMounted)
        {
            await HostCommand.TryShellAsync(_groups.WriteLimitScript(_group, await DeviceAsync(cancellationToken), null), cancellationToken);
            await HostCommand.TryRunAsync("fsfreeze", ["--unfreeze", Handle], null, cancellationToken);
        }
    }

    /// <summary>Makes the disk, with all that the machine has. The machine must be off.</summary>
    internal async Task CreateAsync(CancellationToken cancellationToken)
    {
        var unfinished = _image + ".new";
        File.Delete(unfinished);
        await HostCommand.RunAsync("mkfs.ext4", ["-q", "-m", "0", "-J", "size=32", "-E", "lazy_itable_init,lazy_journal_init", "-d", _data, unfinished, Size], cancellationToken);
        File.Move(unfinished, _image);
    }

    /// <summary>Ends the file system where it stands: what is only in memory never reaches the disk.</summary>
    internal void LosePower()
    {
        using var folder = new SafeFileHandle(Libc.Open(Handle, CloseOnExec), ownsHandle: true);
        File.WriteAllText(FailedMark, "");
        if (folder.IsInvalid || Libc.Ioctl(folder, Shutdown, [WithoutFlush]) != 0)
        {
            throw new LabException($"the file system of {_data} could not be shut down: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    /// <summary>Checks and mounts the disk as a start does, unless it is mounted and well, or there is none. The machine must be off.</summary>
    internal async Task ConnectAsync(CancellationToken cancellationToken)
    {
        if (!Exists || (IsMounted && !HasFailed))
        {
            return;
        }

        await HostCommand.TryRunAsync("umount", ["--lazy", _data], null, cancellationToken);

        // Machines that were started later have a copy of the mount, which goes only with the folder. In it are the files from before there was a disk.
        Directory.CreateDirectory(_data);
        MountPoints.DeleteDirectory(_data);
        Directory.CreateDirectory(_data);
        await HostCommand.RunAsync(
            "/bin/sh",
            [
                "-ec",
                $"""
                i=0; while [ -n "$(losetup --associated "$1")" ]; do
                  [ $((i+=1)) -lt 300 ] || ! echo "a process of the host still has a file open that was in $2" || exit 1
                  sleep 0.1
                done
                e2fsck -p "$1" || [ $? -lt 4 ]
                mount -o {Options} "$1" "$2"
                # Through the host's cache, one fsync would wait for all that the machine has written. Not every host can do without.
                losetup --direct-io=on "$(losetup --associated "$1" --noheadings --output NAME)" 2> /dev/null || :
                chmod 700 "$2"
                """,
                "disk", _image, _data,
            ],
            cancellationToken);
        File.Delete(FailedMark);
    }

    // As MAJOR:MINOR.
    private Task<string> DeviceAsync(CancellationToken cancellationToken) => HostCommand.RunAsync("mountpoint", ["--fs-devno", Root], cancellationToken);
}
