using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Processes;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Members;

/// <summary>
/// A data directory whose Ceph daemons run as children of the test, with the supervisor's command lines.
/// </summary>
internal sealed class TestMachine : IDaemonSupervisor, IDisposable
{
    private static int s_addresses;

    private readonly TempDirectory _root = new();
    private readonly Dictionary<CephDaemon, Process> _running = [];
    private readonly HashSet<int> _outdated = [];

    public TestMachine(string name)
    {
        Name = name;
        Ceph = new(new MachineDirectory(_root.Path));
        Directory.CreateDirectory(Ceph.Machine.Run);
        Directory.CreateDirectory(Ceph.Machine.Logs);
        Id = MachineIdentity.EnsureId(Ceph.Machine);
    }

    public string Name { get; }

    public string Id { get; }

    public CephDirectory Ceph { get; }

    public IPAddress Address { get; set; } = NewAddress();

    public bool IsServer { get; init; }

    /// <summary>The types of daemon that really start.</summary>
    public IReadOnlyList<string> Types { get; init; } = [];

    public List<string> Restarts { get; init; } = [];

    public bool IsMonitorHeld { get; set; }

    public Func<CephDaemon, ComponentSpec, ComponentSpec> Adapt { get; set; } = (_, spec) => spec;

    public NodeAgent? Agent { get; private set; }

    /// <summary>The monitors' port is fixed, so each machine has a loopback address of its own.</summary>
    public static IPAddress NewAddress() =>
        new([127, 77, (byte)Random.Shared.Next(256), (byte)Interlocked.Increment(ref s_addresses)]);

    public void PowerOn(IApiClient api, ILogger logger) =>
        Agent = new(
            new(Ceph, Name, Address, $"{Guid.NewGuid()}"),
            api,
            IsServer ? api : null,
            this,
            TimeProvider.System,
            logger
        );

    public void PowerOff()
    {
        Agent = null;
        _running.Keys.ToList().ForEach(Kill);
    }

    public void UpdatePackages() => _outdated.UnionWith(_running.Values.Select(process => process.Id));

    public async Task SyncAsync(CancellationToken cancellationToken)
    {
        var enabled = CephDaemon.Enabled(Ceph).FindAll(daemon => Types.Contains(daemon.Type));
        enabled.RemoveAll(daemon => IsMonitorHeld && daemon.Type == CephDaemon.Monitor);
        _running.Keys.Where(d => !enabled.Contains(d) || _running[d].HasExited).ToList().ForEach(Kill);
        foreach (var daemon in enabled.Where(d => !_running.ContainsKey(d)))
        {
            var spec = Adapt(daemon, CephComponents.Spec(daemon, Ceph, Address)) with { Nice = 0, OomScoreAdjust = 0 };
            _running[daemon] = ProcessLauncher.Start(
                spec with
                {
                    Arguments = await spec.AdaptArguments!(spec.Arguments, cancellationToken),
                },
                Ceph.Machine.PidFileOf(spec.Name),
                Ceph.Machine.LogOf(spec.Name)
            );
        }
    }

    public Task RestartAsync(CephDaemon daemon, CancellationToken cancellationToken)
    {
        Restarts.Add(daemon.Type);
        Kill(daemon);
        return SyncAsync(cancellationToken);
    }

    public int? FindOutdated(CephDaemon daemon) =>
        _running.TryGetValue(daemon, out var process) && _outdated.Contains(process.Id) ? process.Id : null;

    public void Dispose()
    {
        PowerOff();
        _root.Dispose();
    }

    private void Kill(CephDaemon daemon)
    {
        if (_running.Remove(daemon, out var process))
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }
    }
}
