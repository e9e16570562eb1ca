using Trireme.Primitives;

namespace Trireme.Ceph.Mounts;

/// <summary>Takes down a node's Ceph clients, in any state, without the API or Ceph's monitors.</summary>
public static partial class VolumeCleanup
{
    private const string UnmapFile = "/sys/bus/rbd/remove";
    private const int KillSignal = 9;
    private const int TerminateSignal = 15;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_exitTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Closes all clients of a node whose containers and storage agent have stopped.</summary>
    /// <param name="kubeletRoot">The kubelet's directory, without symbolic links.</param>
    /// <param name="sync">Writes out what is cached.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="IOException">A mount, device or process remains.</exception>
    public static Task RunAsync(
        string kubeletRoot,
        VolumeSync sync,
        TimeProvider time,
        CancellationToken cancellationToken
    ) =>
        Task.WhenAll(
            ClientDirectory
                .List(kubeletRoot)
                .Select(async client =>
                {
                    var isFlushed = await FlushAsync(client, sync, s_timeout, time, cancellationToken);
                    if (!isFlushed && client is { Volume.Kind: VolumeKind.CephFs, UsesKernel: true })
                    {
                        await ForceUnmountIfStalledAsync(client, sync, cancellationToken);
                    }

                    await CloseAsync(client, isFlushed, time, cancellationToken);
                    client.Delete();
                })
        );

    /// <summary>Writes out cached data before closing. False if the client has failed or time runs out.</summary>
    public static async Task<bool> FlushAsync(
        ClientDirectory client,
        VolumeSync sync,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var path = client.IsRawBlock ? client.FindDevice() : MountEntry.At(client.Mount)?.Path;
        if (path is null || !client.IsReady)
        {
            return false;
        }

        if (await sync.RunAsync(path, timeout, cancellationToken) != SyncOutcome.Written)
        {
            return false;
        }

        // FUSE does not pass syncfs on, but ceph-fuse flushes its cache before it exits. It handles the signal only
        // while it is mounted.
        if (client is { Volume.Kind: VolumeKind.CephFs, UsesKernel: false })
        {
            await RemoveBindMountsAsync(client, cancellationToken);
            Signal(client, TerminateSignal);
            return await WaitForExitAsync(client, timeout, time, cancellationToken);
        }

        return true;
    }

    /// <summary>Fails all pending and future I/O of a userspace client.</summary>
    public static void Abort(ClientDirectory client) => Signal(client, KillSignal);

    /// <summary>Removes the volume from its pods. The kubelet notices this and restarts them.</summary>
    public static async Task RemoveBindMountsAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        var fileSystem = MountEntry.At(client.Mount)?.Device;
        List<string?> devices = client.IsRawBlock ? [client.FindDevice(), client.FindReadOnlyDevice()] : [];
        foreach (var mount in Enumerable.Reverse(MountEntry.All()))
        {
            var isOfDevice = mount.Type is "devtmpfs" or "tmpfs" && devices.Contains($"/dev{mount.Root}");
            var isOfVolume = mount.Device == fileSystem || isOfDevice;
            if (isOfVolume && !mount.Path.Contains(Path.GetFileName(client.Root), StringComparison.Ordinal))
            {
                await MountEntry.DetachAsync(mount.Path, force: false, cancellationToken);
                BlockTarget(mount.Path);
            }
        }
    }

    /// <summary>Removes a client's mounts, device and process.</summary>
    /// <remarks>A kernel CephFS client lasts until its containers stop. Any other can send nothing more.</remarks>
    /// <returns>Whether it shut down in order, with no write under way.</returns>
    /// <exception cref="IOException">Something remains. The call can be repeated.</exception>
    public static async Task<bool> CloseAsync(
        ClientDirectory client,
        bool graceful,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        client.IsReady = false;
        if (!graceful)
        {
            Abort(client);
        }

        await RemoveBindMountsAsync(client, cancellationToken);
        await DetachLoopAsync(client.FindReadOnlyDevice(), cancellationToken);
        if (!client.UsesKernel)
        {
            await DetachLoopAsync(client.FindDevice(), cancellationToken);
        }

        // After a forced unmount, a fenced kernel CephFS client never drops its dirty pages, and Linux 6.1 hits a BUG.
        await MountEntry.DetachAsync(client.Mount, force: false, cancellationToken);
        if (client.UsesKernel && client.FindDevice() is { } device)
        {
            // The rbd program would wait for the monitors.
            var control = File.Exists(UnmapFile + "_single_major") ? UnmapFile + "_single_major" : UnmapFile;
            var id = device["/dev/rbd".Length..];
            await RunToolAsync(["sh", "-c", $"printf '{id} force' > {control}"], cancellationToken);
        }

        Signal(client, TerminateSignal);
        var hasExited = await WaitForExitAsync(client, s_exitTimeout, time, cancellationToken);
        if (!hasExited)
        {
            Abort(client);
        }

        await MountEntry.DetachAsync(client.Export, force: true, cancellationToken);
        if (!hasExited && !await WaitForExitAsync(client, s_exitTimeout, time, cancellationToken))
        {
            throw new IOException($"the Ceph client of volume {client.Volume} does not exit");
        }

        // A CephFS session may be left open, and would hold up other nodes until it is blocklisted.
        return graceful && hasExited && client.Volume.Kind == VolumeKind.Rbd;
    }

    // Ceph may be gone for good. A fenced client, which must not be forced, fails at once instead.
    private static async Task ForceUnmountIfStalledAsync(
        ClientDirectory client,
        VolumeSync sync,
        CancellationToken cancellationToken
    )
    {
        var isMounted = MountEntry.At(client.Mount) is not null;
        if (isMounted && await sync.RunAsync(client.Mount, s_exitTimeout, cancellationToken) == SyncOutcome.TimedOut)
        {
            await RemoveBindMountsAsync(client, cancellationToken);
            await MountEntry.DetachAsync(client.Mount, force: true, cancellationToken);
        }
    }

    // A loop device that clears itself could belong to another volume by the time losetup runs.
    private static Task DetachLoopAsync(string? loop, CancellationToken cancellationToken) =>
        loop is null || LoopDevice.ClearsItself(loop)
            ? Task.CompletedTask
            : RunToolAsync(["losetup", "--detach", loop], cancellationToken);

    // A container that is about to start would get the empty directory, and write to the node's own disk.
    // The runtime creates a missing directory, but fails on a dangling link.
    private static void BlockTarget(string path)
    {
        try
        {
            if (path.Split('/') is [.., "kubernetes.io~csi", _, "mount"])
            {
                Directory.Delete(path);
                File.CreateSymbolicLink(path, "volume-failed");
            }
        }
        catch (IOException)
        {
            // A full disk must not stop the cleanup, and the kubelet stops the pod anyway.
        }
    }

    private static async Task RunToolAsync(string[] command, CancellationToken cancellationToken)
    {
        if (await HostTool.Create(command, s_timeout).RunAsync(cancellationToken) is { Succeeded: false } result)
        {
            throw HostTool.Failure(command[0], result);
        }
    }

    private static async Task<bool> WaitForExitAsync(
        ClientDirectory client,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var start = time.GetTimestamp();
        while (client.FindProcesses().Count > 0)
        {
            if (time.GetElapsedTime(start) > timeout)
            {
                return false;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancellationToken);
        }

        return true;
    }

    private static void Signal(ClientDirectory client, int signal) =>
        client.FindProcesses().ForEach(pid => _ = Libc.Kill(pid, signal));
}
