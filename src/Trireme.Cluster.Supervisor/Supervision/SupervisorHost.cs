using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Cluster.Upgrades;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;
using Signal = Trireme.Cluster.Supervision.Processes.Signal;

namespace Trireme.Cluster.Supervision;

/// <summary>What the supervisor needs to know.</summary>
/// <param name="Directory">The machine's data directory; <c>config.yaml</c> in it says everything else.</param>
public sealed record SupervisorOptions(MachineDirectory Directory)
{
    /// <summary>The clock that Ceph reads, which a lab's clock faults do not change. By default it is the supervisor's.</summary>
    public TimeProvider? SystemClock { get; init; }
}

/// <summary>
/// The process of a machine that starts and restarts the others, holds the API balancer and runs the loops of <see cref="LoopTable"/>.
/// When it dies nothing else does: its successor finds the components running and watches over them again.
/// </summary>
/// <remarks>
/// On SIGTERM it stops every component in reverse order of <see cref="MachineComponents.Order"/>. The control socket (<see cref="SupervisorRequest"/>)
/// is open from its first moment.
/// </remarks>
public sealed partial class SupervisorHost : IUpgradedSupervisor
{
    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_searchInterval = TimeSpan.FromSeconds(5);

    private readonly MachineDirectory _directory;
    private readonly ILoggerFactory _loggerFactory;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly Random _random = new();
    private EngineChoice _engines;
    private Programs _programs;
    private readonly EndpointBook _endpoints;
    private readonly LoopKeeper _loops;
    private readonly ConcurrentDictionary<string, (ComponentUnit Unit, Task Run)> _units = new();
    private readonly Lock _reload = new(); // a component must not get two units when the first start and a reload coincide
    private readonly CancellationTokenSource _leave = new(); // ends everything but the components
    private readonly TaskCompletionSource _shutdown = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly MachinePrograms _chosen;
    private readonly EtcdMemberWatch _members;
    private readonly ObjectWatch<ConfigMap> _upgradeOrder;
    private readonly ObjectWatch<ConfigMap> _rotationPlan;
    private MachineConfig _config;
    private BackendPool _pool = null!; // set before any loop starts
    private ApiBalancer? _balancer;
    private string? _successor;
    private bool _wantsIngress;

    private SupervisorHost(MachineDirectory directory, MachineConfig config, MachinePrograms chosen, ILoggerFactory loggerFactory, TimeProvider time)
    {
        _directory = directory;
        _chosen = chosen;
        _config = config;
        _held = new(config.VirtualIP);
        _loggerFactory = loggerFactory;
        _logger = loggerFactory.CreateLogger("Supervisor");
        _time = time;
        _endpoints = new EndpointBook(directory, _logger);
        _loops = new LoopKeeper(time, _logger);
        (_pauseChanged, _pauseToPublish) = (new(time), new(time));
        _members = CreateMemberWatch();
        _upgradeOrder = RolloutTopic.Upgrade.CreateWatch(time, _logger);
        _rotationPlan = RolloutTopic.Rotation.CreateWatch(time, _logger);
        _settings = new SettingsFollower(new LocalSettings(directory) { Running = () => _config }, this, time, _logger);
        _settingsHealth = new SettingsHealth(directory, time);
        (_engines, _programs) = FindPrograms();
    }

    /// <summary>Lets this process go before what its machine is busy with: it passes on every request, and the virtual address leaves a machine whose supervisor is late.</summary>
    public static void TakePrecedence() => LinuxProcess.SetOwnNice(MachineComponents.Urgent);

    /// <summary>Ends that, before this process becomes another program: one of an earlier version would pass it on to containerd and all pods.</summary>
    public static void GiveUpPrecedence() => LinuxProcess.SetOwnNice(0);

    /// <summary>Runs the supervisor of a machine until it is told to end.</summary>
    /// <returns>Path of the program that this process is to become, as a supervisor of the same machine; null when the supervisor was to end.</returns>
    /// <exception cref="ConfigurationException">The machine is not set up, or another supervisor runs for it.</exception>
    public static async Task<string?> RunAsync(SupervisorOptions options, ILoggerFactory loggerFactory, TimeProvider time, CancellationToken cancellationToken)
    {
        var directory = options.Directory;
        var config = MachineConfig.TryLoad(directory)
            ?? throw new ConfigurationException($"{directory.Config} does not exist: run 'trireme init' or 'trireme join' first");
        using var held = SupervisorLock.TryTake(directory)
            ?? throw new ConfigurationException($"Another supervisor is already running for {directory.Root}");
        var chosen = new MachinePrograms(directory);
        if (chosen.Begin() is { } other)
        {
            return other;
        }

        var inherited = HandedSockets.Take(directory, LinuxProcess.Current);

        // Whoever made it, perhaps by mounting a disk there: all keys and all volumes of the machine are below.
        File.SetUnixFileMode(directory.Root, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        PrivateFile.CreateDirectory(directory.Logs);
        if (LinuxProcess.Find(Environment.ProcessId) is { } self)
        {
            PrivateFile.TryWrite(directory.PidFileOf("supervisor"), System.Text.Encoding.ASCII.GetBytes($"{self.Pid} {self.StartTime}\n"));
        }

        // Nothing loads them after a reboot.
        if (config.IsNode)
        {
            await KernelModules.LoadAsync(cancellationToken);
        }

        var host = new SupervisorHost(directory, config, chosen, loggerFactory, time) { SystemClock = options.SystemClock ?? time };
        await host.RunAsync(inherited, cancellationToken);
        return host._successor;
    }

    private async Task RunAsync(HandedSockets inherited, CancellationToken cancellationToken)
    {
        using var balancer = new ApiBalancer(_directory, _endpoints, _config, inherited, _random, _time, _logger);
        using var served = new CancellationTokenSource(); // clients are served to the last
        var leave = _leave.Token;
        _pool = balancer.Pool;
        _balancer = _config.IsNode ? balancer : null;
        var balancing = _config.IsNode ? _loops.KeepAsync("balancer", balancer.RunAsync, served.Token) : Task.CompletedTask;
        using var permitted = new CancellationTokenSource(); // outlasts the other loops, to release the pods
        var permit = _config.IsNode ? _loops.KeepAsync("fencing permit", HoldFencingPermitAsync, permitted.Token) : Task.CompletedTask;
        var loops = LoopTable().Where(loop => loop.RunsHere).Select(loop => _loops.KeepAsync(loop.Name, loop.Run, leave)).ToList();

        _members.Changed += UpdateSpecs;
        _members.Changed += TellApiServer;
        _members.Superseded += () => _units.GetValueOrDefault(MachineComponents.Etcd).Unit?.Send(Signal.Terminate);
        await LookForSuccessorAsync(_members, leave);
        await LoadContainerProfileAsync();
        lock (_reload)
        {
            ConfigureKeepalived();
            LinkStandardPaths();
            StartUnits();
        }

        _unitsStarted.SetResult();
        _logger.LogInformation("Supervisor of {Name} runs {Components}", _config.Name, string.Join(", ", MachineComponents.Due(_config)));
        foreach (var problem in MachineConfig.Warnings(_directory))
        {
            _logger.LogWarning("Invalid setting still in use: {Problem}", problem);
        }

        await using (cancellationToken.Register(() => _shutdown.TrySetResult()))
        {
            await Task.WhenAny(_shutdown.Task, Task.Delay(Timeout.InfiniteTimeSpan, _time, leave));
        }

        await SuspendFencingForSuccessorAsync();
        if (!leave.IsCancellationRequested)
        {
            await LeaveFloatingIpAtShutdownAsync();
            await StopUnitsAsync(sparesCeph: cancellationToken.IsCancellationRequested);
            await StopCephAtShutdownAsync();
            await _leave.CancelAsync();
        }

        await Task.WhenAll(loops);
        foreach (var (_, run) in _units.Values)
        {
            await run.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await permitted.CancelAsync();
        await permit;
        CloseClients();
        if (_successor is not null && _config.IsNode)
        {
            await HandOverAsync(balancer);
        }

        await served.CancelAsync();
        await balancing;
    }

    // From here on no process may be started: it would hold the connections open.
    private async Task HandOverAsync(ApiBalancer balancer)
    {
        try
        {
            await balancer.HandOverAsync(LinuxProcess.Current);
        }
        catch (IOException e)
        {
            _logger.LogWarning("Clients must reconnect: {Reason}", e.Message);
        }
    }

    IReadOnlyList<ComponentUnit> IUpgradedSupervisor.Own => [.. Units().Where(u => u.Spec.FollowsUpgrade)];

    void IUpgradedSupervisor.TakePrograms()
    {
        lock (_reload)
        {
            (_engines, _programs) = FindPrograms();
            UpdateSpecs();
        }
    }

    void IUpgradedSupervisor.Become(string path)
    {
        _logger.LogInformation("Restarting the supervisor with binary {Program}", path);
        _successor = path;
        _ = _leave.CancelAsync(); // who calls this is one of those that it ends
    }

    private async Task<SupervisorResponse> HandleAsync(SupervisorRequest request, CancellationToken cancellationToken)
    {
        switch (request.Verb)
        {
            case "list":
                return List();
            case "reload":
                Reload();
                cancellationToken.ThrowIfCancellationRequested(); // the answer is the successor's
                return List();
            case CephComponents.SyncVerb:
                await SyncStorageAsync(cancellationToken);
                return List();
            case "shutdown":
                _shutdown.TrySetResult();
                return List();
            case "leave":
                await _leave.CancelAsync();
                return List();
        }

        if (request.Component is not null && !_units.ContainsKey(request.Component))
        {
            return new SupervisorResponse { Error = $"Component {request.Component} does not run on this machine (available: {string.Join(", ", Units().Select(u => u.Name))})" };
        }

        var units = Units().Where(u => request.Component is null || u.Name == request.Component).ToList();
        if (!await UnitVerbs.TryApplyAsync(request.Verb, units, cancellationToken))
        {
            return new SupervisorResponse { Error = $"Unknown verb {request.Verb}" };
        }

        return List();
    }

    private SupervisorResponse List() => new()
    {
        Pid = Environment.ProcessId,
        Role = _config.RoleName,
        Components = [.. Units().Select(u => u.Status())],
        Faults = _loops.Faults,
        Backends = _balancer?.Pool.Backends.ToDictionary(b => b.Address.ToString(), b => b.Health == BackendHealth.Ready) ?? [],
    };

    private void Reload()
    {
        lock (_reload)
        {
            // What the supervisor itself does follows from the role; what changes under it is the list of components.
            var config = MachineConfig.TryLoad(_directory) ?? _config;
            if (config.Role != _config.Role)
            {
                StartAnew();
                return;
            }

            _config = config;
            _endpoints.Reload();
            _balancer?.UpdatePool();
            if (!new EngineChoice(_config.Engines, EngineFolder.Of(_config)).IsSameAs(_engines))
            {
                (_engines, _programs) = FindPrograms();
            }

            UpdateSpecs();
            StartUnits();
        }
    }

    private void Note(Func<MachineConfig, MachineConfig> change) => MachineConfig.Update(_directory, change);

    private void StartAnew() => ((IUpgradedSupervisor)this).Become(_chosen.PathOfMain() ?? Programs.This()[0]);

    /// <summary>Writes what a machine that was set up by another version has in another form.</summary>
    private void ConfigureKeepalived()
    {
        if (_config.VirtualIP is null || !_config.Components.Contains(MachineComponents.Keepalived))
        {
            return;
        }

        try
        {
            new KeepalivedConfig(_directory, _config).Write();
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            _logger.LogWarning("Failed to update the virtual IP configuration: {Reason}", e.Message);
        }
    }

    private (EngineChoice Engines, Programs Programs) FindPrograms()
    {
        var engines = new EngineChoice(_config.Engines, EngineFolder.Of(_config));
        try
        {
            if (_config.IsNode)
            {
                ContainerdConfig.Write(_directory, engines);
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // No room left, or an invalid registries.yaml: containerd also reads the format of the version before.
            _logger.LogWarning("Failed to update the containerd configuration: {Reason}", e.Message);
        }

        return (engines, Programs.Detect(engines) with { TriremeOfNode = _chosen.PathOfNode() is { } path ? [path] : null });
    }

    private void StartUnits()
    {
        var components = new MachineComponents(_directory, _config, _endpoints.Known, _programs);

        // One that an earlier supervisor started goes on, and reads its file anew.
        if (new BirdConfig(_directory, _config).Write())
        {
            ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Bird))?.Send(Signal.Hangup);
        }

        FollowIngress(MachineComponents.Due(_config).Contains(MachineComponents.Ingress));
        foreach (var name in MachineComponents.Due(_config).Where(n => !_units.ContainsKey(n)))
        {
            var unit = new ComponentUnit(WithStartupCheck(components.Spec(name)), _directory, _time, _logger);
            _units[name] = (unit, _loops.KeepAsync(name, unit.RunAsync, _leave.Token));
        }
    }

    // No phase starts or stops it: it follows from the configuration. One that the supervisor before this one has left has no unit.
    private void FollowIngress(bool isWanted)
    {
        var unit = _units.GetValueOrDefault(MachineComponents.Ingress).Unit;
        if (isWanted && !_wantsIngress)
        {
            unit?.Start();
        }
        else if (!isWanted && unit is not null && _wantsIngress)
        {
            _ = unit.StopAsync(CancellationToken.None);
        }
        else if (!isWanted && unit is null)
        {
            ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Ingress))?.Send(Signal.Terminate);
        }

        _wantsIngress = isWanted;
    }

    /// <summary>Gives every component the command line that is right by now; it counts from the next start on.</summary>
    private void UpdateSpecs()
    {
        var components = new MachineComponents(_directory, _config, _endpoints.Known, _programs);
        foreach (var (unit, _) in _units.Values.Where(u => MachineComponents.Order.Contains(u.Unit.Name)))
        {
            unit.Spec = WithStartupCheck(components.Spec(unit.Name));
        }
    }

    // Containers outlive a stop of the service, so the daemons behind their volumes do too.
    private async Task StopUnitsAsync(bool sparesCeph = false)
    {
        await FreezeStorageAsync();
        foreach (var unit in Units().Except(_storageUnits.Where(u => sparesCeph && u.Name != CephComponents.Agent)).Reverse())
        {
            await unit.StopAsync(CancellationToken.None);
            _logger.LogInformation("Stopped {Name}", unit.Name);
        }
    }

    private IEnumerable<ComponentUnit> Units() =>
        MachineComponents.Order.Intersect([MachineComponents.Bird, .. MachineComponents.Due(_config)]).Select(name => _units.GetValueOrDefault(name).Unit).Where(unit => unit is not null)
            .Concat(_storageUnits);

    private async Task RotateLogsAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            foreach (var unit in Units())
            {
                unit.RotateLog();
            }

            // The own one too, unless a service manager keeps it.
            LogFile.Rotate(_directory.LogOf("supervisor"), ComponentSpec.DefaultMaxLogBytes);

            await Polling.NextAsync(s_logInterval, _time, cancellationToken);
        }
    }
}
