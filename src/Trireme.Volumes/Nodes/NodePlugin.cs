using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Component.Lifetime;
using Trireme.Component.Mounts;

namespace Trireme.Volumes.Nodes;

public sealed record NodePluginOptions
{
    public required string NodeName { get; init; }

    public required string KubeletRoot { get; init; }

    /// <summary>The path of ceph.conf, which must name the user's keyring.</summary>
    public required string CephConfig { get; init; }

    /// <summary>The cephx name without "client.".</summary>
    public required string CephUser { get; init; }

    public required string CephKeyring { get; init; }

    /// <summary>A program, with its arguments, that runs <see cref="ProbeWorker"/> on its standard streams.</summary>
    public required IReadOnlyList<string> ProbeCommand { get; init; }

    public required VolumeSync Sync { get; init; }

    /// <summary>Is told how the node's clients fare.</summary>
    public required ClientHealth Health { get; init; }

    /// <summary>While it holds, a volume that pods use keeps its client, even a failed one.</summary>
    public Func<bool> IsAutomationPaused { get; init; } = () => false;

    /// <summary>Whether to prefer the kernel's RBD and CephFS clients where they exist.</summary>
    public bool UseKernelClients { get; init; } = true;

    /// <summary>How often each volume is checked.</summary>
    public TimeSpan ProbePeriod { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>How long the userspace client of a stalled volume may go without running at all.</summary>
    public TimeSpan FrozenAfter { get; init; } = TimeSpan.FromSeconds(15);
}

/// <summary>The CSI node plugin of replicated volumes. It needs no API, and mounted volumes outlive it.</summary>
public static class NodePlugin
{
    internal const string SocketName = ReplicatedStorage.Driver + ".sock";

    /// <summary>Serves the kubelet and monitors the node's volumes until cancelled.</summary>
    public static async Task RunAsync(
        NodePluginOptions options,
        TimeProvider time,
        ILoggerFactory loggers,
        CancellationToken cancellationToken
    )
    {
        options = options with { KubeletRoot = MountPoints.RealPath(options.KubeletRoot) };
        var logger = loggers.CreateLogger("NodePlugin");
        await NodeTools.WaitAsync(options, time, logger, cancellationToken);
        using var ceph = new CephClient(new(options.CephConfig, $"client.{options.CephUser}", options.CephKeyring));
        var locks = new VolumeLocks();
        var probeProcess = new ProbeProcess(options.ProbeCommand, logger);
        var probe = new VolumeProbe(probeProcess, time);
        var volumes = new NodeVolumes(options, ceph, probe, time, logger);

        var registry = Directory.CreateDirectory(Path.Combine(options.KubeletRoot, "plugins_registry")).FullName;
        var socket = Path.Combine(registry, SocketName);
        File.Delete(socket);
        using var shortPath = new SocketPath(socket);
        var builder = Listening.CreateBuilder(loggers, time);
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.ListenUnixSocket(shortPath.Value, listen => listen.Protocols = HttpProtocols.Http2)
        );
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(new RegistrationService(socket, logger));
        builder.Services.AddSingleton(new NodeService(options, volumes, probe, locks, cancellationToken));
        await using var server = builder.Build();
        server.MapGrpcService<RegistrationService>();
        server.MapGrpcService<NodeService>();
        await server.ListenAsync(cancellationToken);
        try
        {
            File.SetUnixFileMode(socket, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            var monitor = new VolumeMonitor(options, volumes, probe, locks, time, logger);
            await Loops.RunTogetherAsync(cancellationToken, probeProcess.RunAsync, monitor.RunAsync);
        }
        finally
        {
            await server.StopAsync(CancellationToken.None);
        }
    }
}
