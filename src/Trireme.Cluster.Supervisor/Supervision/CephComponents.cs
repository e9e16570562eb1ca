using System.Net;
using Trireme.Ceph.Mounts;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>The components of replicated storage. They follow from <c>DATA-DIR/ceph</c>, and need no API.</summary>
public static class CephComponents
{
    public const string Agent = "storage-agent";

    internal const string Monitor = $"ceph-{CephDaemon.Monitor}";

    /// <summary>The control socket's verb that makes the supervisor read <c>DATA-DIR/ceph</c> now.</summary>
    internal const string SyncVerb = "sync-storage";

    /// <summary>The agent's flag that makes it write out one volume and exit.</summary>
    public const string SyncFlag = "--sync-volume";

    private const string RevisionVariable = "TRIREME_MACHINE";

    private static readonly long s_memoryBytes = MachineResources.Capacity().MemoryBytes;

    public static VolumeSync VolumeSync => new([.. Programs.This(), Agent, SyncFlag]);

    /// <summary>The storage components that may be running on a machine, in the order of their start.</summary>
    public static IReadOnlyList<string> Names(MachineDirectory directory)
    {
        var ceph = new CephDirectory(directory);
        var pidFiles = Directory.Exists(directory.Run) ? Directory.GetFiles(directory.Run, "ceph-*.pid") : [];
        var daemons = CephDaemon
            .Enabled(ceph)
            .Select(d => d.Component)
            .Union(pidFiles.Select(f => Path.GetFileNameWithoutExtension(f)));
        var hasAgent = File.Exists(ceph.Cluster) || File.Exists(directory.PidFileOf(Agent));
        return [.. hasAgent ? daemons.Append(Agent) : daemons];
    }

    internal static bool IsDaemon(string component) => component.StartsWith("ceph-", StringComparison.Ordinal);

    /// <summary>The memory that this machine's daemons keep from pods, in addition to <c>reservedMemory</c>.</summary>
    internal static long ReservedBytes(MachineDirectory directory) =>
        CephDaemon
            .Enabled(new CephDirectory(directory))
            .Sum(daemon => DaemonMemory.ReservedBytes(daemon, new(directory), s_memoryBytes));

    /// <summary>Adds <see cref="ReservedBytes"/>, as far as that leaves an eighth of the memory to pods.</summary>
    internal static MachineResources AddReservation(
        MachineResources reserved,
        MachineResources capacity,
        MachineDirectory directory
    )
    {
        var available = Math.Max(0, (capacity.MemoryBytes / 8 * 7) - reserved.MemoryBytes);
        return reserved with { MemoryBytes = reserved.MemoryBytes + Math.Min(available, ReservedBytes(directory)) };
    }

    internal static ComponentSpec AgentSpec(
        MachineDirectory directory,
        MachineConfig config,
        IReadOnlyList<string> program
    ) =>
        new(Agent, program[0], [.. program.Skip(1), Agent, "--data-dir", directory.Root])
        {
            OomScoreAdjust = -999,
            FollowsUpgrade = true,
            RemovedVariables = CephPrograms.Overrides,
            RevisionVariable = RevisionVariable,
            Environment = new Dictionary<string, string>
            {
                ["DOTNET_HOSTBUILDER__RELOADCONFIGONCHANGE"] = "false",
                [LoopWatch.FileVariable] = directory.StuckLoopFileOf(Agent),
                [RevisionVariable] = $"{config.RoleName} {config.AdvertiseAddress}",
            },
        };

    internal static ComponentSpec Spec(CephDaemon daemon, CephDirectory directory, IPAddress address)
    {
        var anyPort = $"v2:{new IPEndPoint(address, 0)}";
        string[] addresses = daemon.Type switch
        {
            CephDaemon.Monitor => ["--public-addrv", CephConfig.MonitorAddress(address.ToString())],
            CephDaemon.Osd => ["--public-addr", anyPort, "--cluster-addr", anyPort],
            _ => ["--public-addr", anyPort],
        };
        var program = EngineChoice.FindOnPath(daemon.Program);
        var isOnDataPath = daemon.Type != CephDaemon.Manager;
        return new(
            daemon.Component,
            program ?? daemon.Program,
            ["-d", "-c", directory.Config, "-i", daemon.Id, .. addresses]
        )
        {
            OomScoreAdjust = isOnDataPath ? -998 : -500,
            Nice = isOnDataPath ? -5 : 0,

            // The kernel's client on this machine may need this OSD to write out the pages that it would reclaim.
            IsIoFlusher = daemon.Type == CephDaemon.Osd,
            AdaptArguments = (arguments, _) =>
                Task.FromResult<IReadOnlyList<string>>([
                    .. arguments,
                    .. CephTuning.Arguments(daemon, directory, s_memoryBytes),
                ]),
            RemovedVariables = CephPrograms.Overrides,
            RevisionVariable = RevisionVariable,
            Environment = new Dictionary<string, string>
            {
                [RevisionVariable] = address.ToString(),
                ["PYTHONPATH"] = ManagerPython.PathIn(directory.Root),

                // Ceph 16 otherwise identifies a daemon by its PID, which may be a blocklisted one after a reboot.
                ["CEPH_USE_RANDOM_NONCE"] = "1",
            },
            Obstacle = () => program is null ? $"the package {daemon.Program} is not installed" : null,
        };
    }
}
