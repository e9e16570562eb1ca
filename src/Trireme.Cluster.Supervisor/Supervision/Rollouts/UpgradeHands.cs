using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.Rollouts;

/// <summary>What a supervisor does for the upgrade of its machine, and how it tells whether the machine is well. A witness has no client.</summary>
internal sealed class UpgradeHands(
    MachineDirectory directory, Func<MachineConfig> config, MachinePrograms programs, EndpointBook endpoints, BackendPool pool,
    IApiClient? client, IUpgradedSupervisor supervisor, TimeProvider time, ILogger logger) : IUpgradeHands
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(250);

    // A component that dies at once, and starts again and again, looks well in between.
    private static readonly TimeSpan s_calm = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan s_phasePatience = TimeSpan.FromMinutes(3);

    private bool _hasOtherEngines;

    public Task<string?> FetchAsync(ProgramHash program, DownloadPurpose purpose, CancellationToken cancellationToken)
    {
        var current = config();
        var known = current.IsNode ? endpoints.Known.ApiServerAddresses().Select(a => a.Address) : endpoints.Known.EtcdServers.Select(e => IPAddress.Parse(new Uri(e).Host));
        var servers = known.Where(a => !a.Equals(current.VirtualIP) && !a.Equals(current.AdvertiseAddress));
        return new ProgramFetch(programs.Shelf, new PkiDirectory(directory.Pki, time, logger), current.IsNode ? ServerCertificates.KubeletClient : ServerCertificates.EtcdHealthcheckClient, time)
        {
            RequireSpace = bytes => UpgradeSpace.Require(DataDisk.Of(directory, current), bytes, purpose),
        }.RunAsync(program, servers.Select(a => new IPEndPoint(a, Ports.Programs)), cancellationToken);
    }

    public Task GuardAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) =>
        config().HoldsStore ? Gate().RunAsync(Request(DisruptionKind.Upgrade, cause), change, cancellationToken) : change(cancellationToken);

    public Task ResumeAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) =>
        config().HoldsStore ? Gate().ResumeUpgradeAsync(Request(DisruptionKind.Upgrade, cause), change, cancellationToken) : change(cancellationToken);

    public void RecordRollback(string reason) => new ActionJournal(directory, time).Record("Rollback", config().Name, reason, "previous binary selected");

    private DisruptionGate Gate() => DisruptionGate.Of(directory, config(), time, logger, isAutomatic: true);

    private DisruptionRequest Request(DisruptionKind kind, string cause) => new(kind, MachineRecord.Of(directory, config()), cause);

    public void Become(string path) => supervisor.Become(path);

    public async Task RenewAsync(CancellationToken cancellationToken)
    {
        supervisor.TakePrograms();
        foreach (var unit in supervisor.Own.Where(u => Program(u) is { } process && process.RunsOther(u.Spec.Command)))
        {
            // The next kubelet may be too old to wait for fencing permits.
            await (unit.Name == MachineComponents.Kubelet
                ? supervisor.WithoutFencingAsync(() => unit.RestartAsync(cancellationToken))
                : unit.RestartAsync(cancellationToken));
        }
    }

    public async Task<string?> RenewEnginesAsync(string? archive, CancellationToken cancellationToken)
    {
        var folder = EngineFolder.Of(config());
        var before = folder.Installed()?.InstalledAt;
        var reason = await InstallEnginesAsync(archive, cancellationToken) ?? await RunPhaseAsync("engines", cancellationToken);
        _hasOtherEngines = before != folder.Installed()?.InstalledAt;
        return reason is null ? null : $"its engines cannot be installed: {reason}";
    }

    private async Task<string?> InstallEnginesAsync(string? archive, CancellationToken cancellationToken)
    {
        var current = config();
        if (archive is null || current.Engines is not null)
        {
            return null;
        }

        try
        {
            var installer = new EngineInstaller(EngineFolder.Of(current), time, text => logger.LogInformation("{Output}", text))
            {
                MemberEtcd = EngineInstaller.MemberEtcdOf(directory, current),
            };
            await installer.UpdateFromAsync(archive, cancellationToken);
            return null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return e.Message;
        }
    }

    public void KeepEngines() => _hasOtherEngines = false;

    public async Task RevertEnginesAsync(CancellationToken cancellationToken)
    {
        if (!_hasOtherEngines)
        {
            return;
        }

        try
        {
            EngineFolder.Of(config()).GoBack();
            var control = new SupervisorClient(directory);
            if (config().Components.Contains(MachineComponents.Containerd))
            {
                await control.SendAsync(new SupervisorRequest("restart", MachineComponents.Containerd), cancellationToken);
            }

            if (config().Components.Contains(MachineComponents.Etcd))
            {
                var verdict = await Gate().WithinUpgrade().RunAsync(
                    Request(DisruptionKind.Restart, "the upgrade is rolled back") with { Timeout = TimeSpan.FromMinutes(1) },
                    stop => control.SendAsync(new SupervisorRequest("restart", MachineComponents.Etcd), stop),
                    cancellationToken);
                if (!verdict.IsAllowed)
                {
                    logger.LogWarning("etcd keeps its version until its next restart: {Reason}", verdict.Message);
                }
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            logger.LogWarning("Failed to roll back the engines: {Reason}", e.Message);
        }
    }

    public async Task RenewImagesAsync(CancellationToken cancellationToken)
    {
        // Who gave images of his own keeps them.
        if (File.Exists(Path.Combine(directory.Root, "images", "trireme.tar")) && await RunPhaseAsync("images", cancellationToken) is { } reason)
        {
            logger.LogWarning("Failed to update the Trireme image, which still has the previous binary: {Reason}", reason);
        }
    }

    // A process of its own, as when a person does it: it talks to this supervisor, and its memory goes with it.
    private async Task<string?> RunPhaseAsync(string phase, CancellationToken cancellationToken)
    {
        var own = Programs.This();
        var child = new ChildProcess(own[0], [.. own.Skip(1), "phase", phase, "--data-dir", directory.Root], s_phasePatience) { Time = time };
        var result = await child.RunAsync(cancellationToken);
        logger.LogInformation("{Output}", result.Output.TrimEnd().ReplaceLineEndings("; "));
        return result.LastErrorLine;
    }

    public async Task<string?> ProveAsync(CancellationToken cancellationToken)
    {
        var begun = time.GetTimestamp();
        long? well = null;
        long index = 0;
        while (true)
        {
            string? trouble;
            try
            {
                trouble = Components() ?? (client is null ? null : await NodeAsync(client, cancellationToken));
                if (trouble is null && config().Components.Contains(MachineComponents.Etcd))
                {
                    (trouble, index) = await MemberAsync(index, cancellationToken);
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                trouble = e.Message;
            }

            well = trouble is null ? well ?? time.GetTimestamp() : null;
            if (well is { } since && time.GetElapsedTime(since) >= s_calm)
            {
                return null;
            }

            if (trouble is not null && time.GetElapsedTime(begun) > s_patience)
            {
                return string.Create(CultureInfo.InvariantCulture, $"timed out after {s_patience.TotalMinutes:0} minutes: {trouble}");
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }
    }

    private static LinuxProcess? Program(ComponentUnit unit) => unit.Status() is { State: ComponentStatus.Running, Pid: { } pid } ? LinuxProcess.Find(pid) : null;

    private string? Components()
    {
        if (config().IsNode && supervisor.Own.Count == 0)
        {
            return "its components have not started";
        }

        if (supervisor.Own.FirstOrDefault(u => Program(u) is not { } process || process.RunsOther(u.Spec.Command)) is { } unit)
        {
            return $"{unit.Name} is not running: {unit.Status().LastExit ?? "it has not started"} (see {directory.LogOf(unit.Name)})";
        }

        var current = config();
        return current.IsServer && pool.Backends.FirstOrDefault(b => b.Address.Address.Equals(current.AdvertiseAddress)) is not { Health: BackendHealth.Ready }
            ? $"the API server is not ready (see {directory.LogOf(MachineComponents.ApiServer)})"
            : null;
    }

    private async Task<string?> NodeAsync(IApiClient api, CancellationToken cancellationToken)
    {
        var node = await api.FindAsync<Node>(null, config().Name, cancellationToken);
        return node?.IsReadyWithout(config().Disabled) == true ? null : $"the node is not ready (see {directory.LogOf(MachineComponents.Kubelet)})";
    }

    // Caught up is who has what the others had when they were asked first.
    private async Task<(string? Trouble, long Index)> MemberAsync(long index, CancellationToken cancellationToken)
    {
        var current = config();
        using var members = EtcdMembers.Connect(directory, current.AdvertiseAddress, time);
        var list = await members.ListAsKnownAsync(cancellationToken);
        index = index > 0 ? index : list.Max(m => m.Status?.RaftIndex ?? 0);
        return (list.FirstOrDefault(m => m.Name == current.EtcdMember) is { IsHealthy: true, Status: { } status } && status.RaftIndex >= index ? null
            : $"the etcd member is not healthy (see {directory.LogOf(MachineComponents.Etcd)})", index);
    }
}

/// <summary>The parts of a supervisor that an upgrade touches.</summary>
internal interface IUpgradedSupervisor
{
    /// <summary>Components that are Trireme's own.</summary>
    IReadOnlyList<ComponentUnit> Own { get; }

    /// <summary>Gives components the programs that were chosen for them; they count from the next start on.</summary>
    void TakePrograms();

    /// <summary>Makes a change while this node's fenced pods keep running and cannot be taken over.</summary>
    Task WithoutFencingAsync(Func<Task> change);

    /// <summary>Ends everything but the components, and then becomes another program.</summary>
    void Become(string path);
}
