using System.Net;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Volumes.Nodes;

/// <summary>Opens volumes through FUSE, with one daemon each that is independent of this process.</summary>
internal sealed class UserspaceClients(NodePluginOptions options, CephClient ceph, ILogger logger)
{
    private const string SocketName = "admin.sock";
    private const int CommandNotFound = 127;

    // I/O must wait through an outage. A loop device zeroes blocks by discarding them, so discards must be exact.
    private const string CephSettings =
        "--rados_osd_op_timeout=0 --rbd_skip_partial_discard=false --client_reconnect_stale=false "
        + "--client_mount_timeout=45 --ms_async_op_threads=1 --log_to_file=false";

    private static readonly TimeSpan s_startTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Exports an image or mounts a CephFS directory, and returns the client's address.</summary>
    public Task<string> OpenAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken) =>
        spec.Handle.Kind == VolumeKind.Rbd
            ? ExportAsync(client, spec, cancellationToken)
            : MountAsync(client, spec, cancellationToken);

    /// <summary>Makes a loop device as large as its image.</summary>
    public async Task RefreshSizeAsync(ClientDirectory client, string device, CancellationToken cancellationToken)
    {
        // QEMU learns a size only by resizing the image itself, so anything but the actual size could shrink it.
        var image = await ceph.QueryRbdAsync(["info", client.Volume.ImageSpec], cancellationToken);
        var size = image.GetProperty("size").GetInt64();
        await HostTool.RunAsync(["truncate", "--no-create", $"--size={size}", client.Export], cancellationToken);
        await LoopDevice.RefreshSizeAsync(device, cancellationToken);
    }

    private static async Task<string> ReadAddressAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        var socket = Path.Combine(client.Root, SocketName);
        var status = await AdminSocket.RunAsync(socket, new("status"), s_startTimeout, cancellationToken);
        return ClientDirectory.FindAddress((string?)JsonNode.Parse(status)?["addr_str"] ?? "")
            ?? throw new IOException("ceph-fuse did not report its address");
    }

    private async Task<string> ExportAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken)
    {
        var image = new JsonObject
        {
            ["driver"] = "rbd",
            ["node-name"] = "image",
            ["pool"] = CephNames.VolumePool,
            ["image"] = spec.Handle.Name,
            ["conf"] = options.CephConfig,
            ["user"] = options.CephUser,
            ["read-only"] = spec.IsReadOnly,
            ["discard"] = "unmap",

            // Turns librbd's cache off: a write completes only when Ceph has stored it.
            ["cache"] = new JsonObject { ["direct"] = true },
        };
        var export = new JsonObject
        {
            ["type"] = "fuse",
            ["id"] = "export",
            ["node-name"] = "image",
            ["mountpoint"] = client.Export,
            ["writable"] = !spec.IsReadOnly,
            ["allow-other"] = "off",
        };
        await File.WriteAllTextAsync(client.Export, "", cancellationToken);
        var before = await LocalWatchersAsync(spec.Handle, cancellationToken);
        string[] arguments = ["--daemonize", "--blockdev", image.ToJsonString(), "--export", export.ToJsonString()];
        await StartAsync(client, ClientDirectory.RbdDaemon, arguments, cancellationToken);

        // QEMU cannot report its address, but every client that opens an image watches it.
        return (await LocalWatchersAsync(spec.Handle, cancellationToken)).Except(before).ToList() is [var address]
            ? address
            : throw new IOException($"cannot identify this node's client among the watchers of volume {spec.Handle}");
    }

    private async Task<List<string>> LocalWatchersAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var status = await ceph.QueryRbdAsync(["status", volume.ImageSpec], cancellationToken);
        var local = NetworkDevice.AllAddresses().Select(own => own.Address).ToHashSet();
        return
        [
            .. status
                .GetProperty("watchers")
                .EnumerateArray()
                .Select(watcher => ClientDirectory.FindAddress(watcher.GetProperty("address").GetString() ?? ""))
                .OfType<string>()
                .Where(address => local.Contains(IPEndPoint.Parse(address.Split('/')[0]).Address)),
        ];
    }

    private async Task<string> MountAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken)
    {
        string[] arguments =
        [
            .. ceph.Credentials.Arguments,
            $"--client_fs={CephNames.FileSystem}",
            $"--client_mountpoint={spec.CephFsPath}",
            $"--admin_socket={SocketName}",
            "--client_oc_size=33554432",
            "--client_oc_max_dirty=16777216",
            // It trims the kernel's cache by remounting through a shell, and by default aborts if that fails.
            "--client_die_on_failed_dentry_invalidate=false",
            // Only the kernel knows a container's supplementary groups and capabilities.
            "--fuse_default_permissions=true",
            "--client_permissions=false",
            client.Mount,
        ];
        await StartAsync(client, ClientDirectory.CephFsDaemon, arguments, cancellationToken);
        return await ReadAddressAsync(client, cancellationToken);
    }

    private async Task StartAsync(
        ClientDirectory client,
        string program,
        string[] arguments,
        CancellationToken cancellationToken
    )
    {
        // ceph-fuse would stay in this process group, and get its signals.
        var daemon = new ChildProcess("setsid", ["--wait", program, .. arguments], s_startTimeout)
        {
            WorkingDirectory = client.Root,
        };
        daemon.Environment["CEPH_ARGS"] = CephSettings;
        var (isFlusher, running) = IoFlusher.Start(isSet => (isSet, daemon.RunAsync(cancellationToken)));
        var result = await running;
        if (!result.Succeeded)
        {
            throw result.ExitCode == CommandNotFound
                ? new IOException($"this node cannot use the kernel's Ceph client: install {program}")
                : HostTool.Failure(program, result);
        }

        if (!client.FindProcesses().TrueForAll(TryExemptFromOomKiller) || !isFlusher)
        {
            logger.LogWarning("Cannot protect {Program} from memory pressure without CAP_SYS_RESOURCE", program);
        }
    }

    private static bool TryExemptFromOomKiller(int pid)
    {
        try
        {
            File.WriteAllText($"/proc/{pid}/oom_score_adj", "-1000");
            return true;
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            return false;
        }
    }
}
