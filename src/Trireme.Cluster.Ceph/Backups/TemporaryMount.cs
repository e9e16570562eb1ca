using System.Globalization;
using Trireme.Ceph;
using Trireme.Component.Mounts;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Backups;

/// <summary>Mounts a CephFS directory for one transfer. Unlike the kernel's client, ceph-fuse can be killed.</summary>
internal sealed class TemporaryMount(CephCredentials credentials, string directory, TimeProvider time)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    public async Task<T> UseAsync<T>(string path, Func<string, Task<T>> use, CancellationToken cancellationToken)
    {
        await RemoveAbandonedAsync();
        PrivateFile.CreateDirectory(directory);
        var name = string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessId}-{Guid.NewGuid():N}");
        var mountPoint = Directory.CreateDirectory(Path.Combine(MountPoints.RealPath(directory), name)).FullName;
        string[] arguments =
        [
            .. credentials.Arguments,
            "-f",
            "--log-file=",
            "--admin-socket=",
            "--pid-file=",
            $"--client-fs={CephNames.FileSystem}",
            $"--client-mountpoint={path}",
            "--client-acl-type=posix_acl",
            "--client-oc-size=67108864",
            "--client-oc-max-dirty=33554432",
            "--client-dirsize-rbytes=false", // Recursive sizes settle late, which tar takes for a change.
            mountPoint,
        ];
        using var kill = new CancellationTokenSource();
        var process = new ChildProcess("ceph-fuse", arguments, TransferProcess.MaxDuration);
        process.Environment["CEPH_ARGS"] = null;
        var running = process.RunAsync(kill.Token);
        try
        {
            await WaitForMountAsync(mountPoint, running, cancellationToken);
            return await use(mountPoint);
        }
        finally
        {
            // It exits by itself once unmounted. If it is killed, other clients wait for its session to expire.
            var wasMounted = await UnmountAsync(mountPoint);
            kill.CancelAfter(wasMounted ? s_timeout : TimeSpan.Zero);
            await Task.WhenAny(running);
            await UnmountAsync(mountPoint);
            Directory.Delete(mountPoint);
        }
    }

    /// <summary>Unmounts what killed processes have left.</summary>
    public async Task RemoveAbandonedAsync()
    {
        foreach (
            var mountPoint in Directory.Exists(directory) ? MountPoints.Below(MountPoints.RealPath(directory)) : []
        )
        {
            var owner = Path.GetFileName(mountPoint).Split('-')[0];
            if (!Directory.Exists($"/proc/{owner}") && await UnmountAsync(mountPoint))
            {
                Directory.Delete(mountPoint);
            }
        }
    }

    private static async Task<bool> UnmountAsync(string mountPoint)
    {
        var umount = new ChildProcess(
            "umount",
            ["--lazy", "--no-canonicalize", "--internal-only", mountPoint],
            s_timeout
        );
        return MountPoints.IsMountPoint(mountPoint) && (await umount.RunAsync(CancellationToken.None)).Succeeded;
    }

    private async Task WaitForMountAsync(
        string mountPoint,
        Task<ProcessResult> running,
        CancellationToken cancellationToken
    )
    {
        var start = time.GetTimestamp();
        while (!MountPoints.IsMountPoint(mountPoint))
        {
            if (running.IsCompleted)
            {
                var result = await running;
                throw new BackupException(
                    result.Outcome == ProcessOutcome.NotStarted
                        ? "Backups of ReadWriteMany volumes need the package ceph-fuse on every server"
                        : $"ceph-fuse failed: {result.LastErrorLine}"
                );
            }

            if (time.GetElapsedTime(start) > s_timeout)
            {
                throw new BackupException("CephFS did not answer for a minute: see 'trireme storage status'");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(100), time, cancellationToken);
        }
    }
}
