using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Turns;
using Trireme.Import.Restoring.Holding;
using Trireme.Primitives;

namespace Trireme.Cluster.Reporting;

/// <summary>Gathers <see cref="ClusterStatus"/>: from the API what is there, from the store's members and API servers directly whether they live.</summary>
/// <param name="client">The API.</param>
/// <param name="directory">Data directory of a server, for its certificates; null asks the API only.</param>
/// <param name="time">Clock and timeouts.</param>
public sealed class ClusterStatusReader(IApiClient client, MachineDirectory? directory, TimeProvider time)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(3);
    private static readonly string[] s_elected = ["kube-controller-manager", "kube-scheduler"];

    /// <summary>How long a busy etcd may take to show its quorum.</summary>
    public TimeSpan QuorumTimeout { get; init; } = QuorumSurvey.DefaultTimeout;

    /// <summary>Reads everything at once. What cannot be read is left out and named in the warnings; this is asked when something is wrong.</summary>
    public async Task<ClusterStatus> ReadAsync(CancellationToken cancellationToken)
    {
        var warnings = new List<string>();
        if (directory is not null && ClockCheck.Problem(directory, time.GetUtcNow()) is { } wrongClock)
        {
            warnings.Add(wrongClock);
        }

        warnings.AddRange(directory is null ? [] : Notifications.NotifierState.Warnings(directory));
        var nodesTask = TryAsync(async stop => (await client.ListAsync<Node>(null, null, stop)).Items, "Nodes", warnings, cancellationToken);
        var leasesTask = TryAsync(LeadersAsync, "Leases", warnings, cancellationToken);
        var sliceTask = TryAsync(stop => client.FindAsync<EndpointSlice>("default", "kubernetes", stop), "API servers", warnings, cancellationToken);
        var snapshotTask = TryAsync<List<SnapshotRecord>>(async stop => await SnapshotRecord.ReadAsync(client, stop) is { } taken ? [taken] : [], "Snapshots", warnings, cancellationToken);
        var volumesTask = TryAsync(VolumesAsync, "Volumes", [], cancellationToken);
        var restoresTask = TryAsync<List<string>>(async stop => await UnfinishedRestores.DescribeAsync(client, stop), "Restores", [], cancellationToken);
        var recordTask = TryAsync(stop => BackupRecord.ReadAsync(client, stop), "Backups", [], cancellationToken);
        var membersTask = TryAsync(stop => MembersAsync(directory, QuorumTimeout, time, stop), "etcd members", warnings, cancellationToken, QuorumTimeout);
        var supervisorTask = TryAsync(SupervisorAsync, "This machine's supervisor", warnings, cancellationToken);
        var storageTask = TryAsync(stop => StorageHealth.ReadAsync(client, time, stop), "Replicated storage", [], cancellationToken);
        var rolloutsTask = TryAsync<RolloutSet>(async stop => await new RolloutStore(client).PeekAllAsync(stop), "Rollouts", warnings, cancellationToken);
        var automationTask = AutomationAsync(warnings, cancellationToken);
        var nodes = (await nodesTask ?? []).Select(Read).OrderBy(n => n.Name, StringComparer.Ordinal).ToList();
        var members = await membersTask;
        var automation = await automationTask;
        var config = Config(directory, warnings);
        var servers = await ApiServersAsync(await sliceTask, nodes, config?.VirtualIP, warnings, cancellationToken);
        var leases = await leasesTask ?? [];
        var quorum = members is null ? default(Quorum?) : Quorum.Of(members);
        var zones = Zones(nodes, members, quorum);

        // What is to be done about an external etcd is not done with Trireme.
        var tended = config?.ExternalEtcd.IsUsed != true;
        AddWarnings(warnings, tended ? quorum : null, servers, leases, nodes, zones);
        warnings.AddRange(EngineWarnings(tended ? members ?? [] : [], await nodesTask ?? []));
        warnings.AddRange(CertificateFacts.Warnings(await nodesTask ?? [], time.GetUtcNow()));
        warnings.AddRange(Room(tended ? members ?? [] : [], config));
        warnings.AddRange(Faults(await supervisorTask));
        warnings.AddRange(directory is not null && ContainerdDropIns.LastRejection(directory) is { } rejection ? [rejection] : []);
        var snapshot = (await snapshotTask)?.FirstOrDefault();
        var oldest = await snapshotTask is null ? null : (await nodesTask)?.Min(n => n.Metadata.CreationTimestamp);
        if (tended && SnapshotWarning(snapshot?.Taken, oldest, config?.SnapshotRetention.Interval ?? TimeSpan.Zero, time.GetUtcNow()) is { } late)
        {
            warnings.Add(late);
        }

        if (snapshot?.Warning is { } fallback)
        {
            warnings.Add(fallback);
        }

        var (claims, volumes) = await volumesTask ?? new([], []);
        var record = await recordTask is { } found && found.Target == (config is { IsServer: true } ? config.SnapshotTarget : snapshot?.Target) ? found : null;
        warnings.AddRange(record?.Warnings() ?? []);
        warnings.AddRange(await restoresTask ?? []);
        var wanted = claims.Where(BackupCoverage.IsWanted).Select(claim => claim.Metadata.Uid).ToHashSet();
        var backups = volumes.Where(volume => wanted.Contains(volume.Spec?.ClaimRef?.Uid)).GroupBy(v => v.Spec!.ClaimRef!.Namespace ?? "").OrderBy(space => space.Key, StringComparer.Ordinal)
            .Select(space => BackupCoverage.Of(space.Key, [.. space], snapshot?.AtTarget)).ToList();
        warnings.AddRange(backups.SelectMany(coverage => coverage.Warnings));
        if (automation?.Paused?.Shutdown is { } shutdown)
        {
            warnings.Add(shutdown.Stage == ShutdownStage.Starting
                ? "the cluster is starting after 'trireme shutdown': failover, backups and alerts wait for all machines, or for 'trireme automation resume'"
                : $"the cluster was ordered to shut down at {shutdown.Since:u}: 'trireme automation resume' cancels that");
        }
        else if (automation?.Paused is { } pause)
        {
            warnings.Add($"automation has been paused since {pause.Since:u} ({pause.Reason}): etcd is not repaired until you run 'trireme automation resume'");
        }

        var rollouts = await rolloutsTask is { } all ? RolloutStatus.Of(all, await nodesTask ?? []) : null;
        warnings.AddRange(rollouts?.Warnings ?? []);
        var storage = await storageTask;
        if (storage is { State: not StorageState.Healthy })
        {
            warnings.Add($"replicated storage is {storage.Summary}; see 'trireme storage status'");
        }

        warnings.AddRange(storage?.Warnings.Select(warning => $"replicated storage: {warning}") ?? []);
        return new ClusterStatus
        {
            Quorum = quorum is { } q ? new QuorumStatus(q.Voters, q.Healthy, q.Needed, q.Margin, Summary(q)) : null,
            Members = [.. (members ?? []).Select(Read).OrderBy(m => m.Name, StringComparer.Ordinal)],
            ApiServers = servers,
            Leaders = leases,
            Nodes = nodes,
            Zones = zones,
            Snapshot = snapshot,
            Backups = backups,
            BackupTarget = BackupStatus.Of(record, volumes, time.GetUtcNow()),
            NotBackedUp = BackupStatus.Unprotected(record, claims, volumes),
            Automation = automation,
            Storage = storage,
            Rollout = (await rolloutsTask)?.Record.Latest,
            Rollouts = rollouts?.Rollouts ?? [],
            Disabled = config is null ? null : BuiltInNames.Format(config.Disabled).Split(',', StringSplitOptions.RemoveEmptyEntries),
            Warnings = warnings,
        };
    }

    /// <summary>The supervisors' actions; null without a machine's data directory. Failures become warnings.</summary>
    public async Task<AutomationStatus?> AutomationAsync(List<string> warnings, CancellationToken cancellationToken)
    {
        if (directory is null || Config(directory, []) is not { } config)
        {
            return null;
        }

        var automation = new Automation(directory, config, time);
        var shared = config.HoldsStore
            ? await TryAsync<AutomationStatus>(async stop => await automation.ReadAsync(stop), "Actions of other machines", warnings, cancellationToken)
            : null;
        return shared ?? automation.ReadLocal();
    }

    private static string Summary(Quorum quorum) => quorum.Margin switch
    {
        < 0 => "no quorum: reads only",
        0 => "can lose no more",
        _ => $"can lose {quorum.Margin.ToString(CultureInfo.InvariantCulture)} more",
    };

    /// <summary>Asks the store's members themselves, with a server's certificates; null without those.</summary>
    public static async Task<IReadOnlyList<EtcdMember>?> MembersAsync(MachineDirectory? directory, TimeSpan quorumTimeout, TimeProvider time, CancellationToken cancellationToken)
    {
        if (Config(directory, []) is { IsServer: true, ExternalEtcd: { IsUsed: true } etcd })
        {
            return await QuorumSurvey.ListAsync(etcd.Options, quorumTimeout, time, cancellationToken)
                ?? throw new MembershipException($"etcd did not respond at {etcd.Servers}", isTransient: true);
        }

        if (directory is null || !File.Exists(Path.Combine(directory.Pki, ServerCertificates.EtcdHealthcheckClient + ".crt")))
        {
            return null;
        }

        var known = KnownEndpoints.Load(directory).EtcdServers.Select(e => new Uri(e)).ToList();
        if (known.Count == 0 && MachineConfig.TryLoad(directory) is { } config)
        {
            known.Add(EtcdAddresses.ClientUrl(config.AdvertiseAddress));
        }

        // If none answers, the quorum is reckoned from the known number of members.
        return await QuorumSurvey.ListAsync(EtcdMembers.Options(directory, known), quorumTimeout, time, cancellationToken)
            ?? [.. known.Select((url, i) => new EtcdMember((ulong)i, url.Host, [new UriBuilder(url) { Port = Ports.EtcdPeer }.Uri], false, false))];
    }

    private async Task<IReadOnlyList<ApiServerStatus>> ApiServersAsync(
        EndpointSlice? slice, List<NodeStatus> nodes, IPAddress? virtualIP, List<string> warnings, CancellationToken cancellationToken)
    {
        var listed = (slice?.Endpoints ?? []).SelectMany(e => e.Addresses ?? [])
            .Select(a => IPAddress.TryParse(a, out var address) ? new IPEndPoint(address, slice?.Ports?.FirstOrDefault()?.Port ?? Ports.ApiServer) : null)
            .OfType<IPEndPoint>();

        // Machines remember a server for a day, also one that has left or moved.
        var known = directory is null ? [] : KnownEndpoints.Load(directory).ApiServerAddresses()
            .Where(a => !nodes.Exists(n => n.Server) || nodes.Exists(n => n.Server && n.Address == a.Address.ToString()));
        var all = listed.Concat(known).Where(a => !a.Address.Equals(virtualIP)).Distinct().OrderBy(a => a.ToString(), StringComparer.Ordinal).ToList();
        if (directory is null || !File.Exists(Path.Combine(directory.Pki, "ca.crt")))
        {
            return [.. all.Select(a => new ApiServerStatus(a.ToString(), true, null))];
        }

        SocketsHttpHandler handler;
        try
        {
            handler = ServerCredentials.CreateHandler(
                await File.ReadAllTextAsync(Path.Combine(directory.Pki, "ca.crt"), cancellationToken), PemKeyPair.TryLoad(Path.Combine(directory.Pki, ServerCertificates.Supervisor)));
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            warnings.Add($"cannot check the API servers: {directory.Pki}/ca.crt or {ServerCertificates.Supervisor}.crt is damaged ({e.Message.TrimEnd('.')})");
            return [.. all.Select(a => new ApiServerStatus(a.ToString(), false, "not checked"))];
        }

        using var http = new HttpClient(handler) { Timeout = s_timeout };
        return await Task.WhenAll(all.Select(async address =>
        {
            try
            {
                using var response = await http.GetAsync(new Uri($"https://{address}/readyz"), cancellationToken);
                return new ApiServerStatus(
                    address.ToString(), response.IsSuccessStatusCode, response.IsSuccessStatusCode ? null : $"HTTP {(int)response.StatusCode}");
            }
            catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                return new ApiServerStatus(address.ToString(), false, e is OperationCanceledException ? "timed out" : e.GetBaseException().Message);
            }
        }));
    }

    private static MachineConfig? Config(MachineDirectory? directory, List<string> warnings)
    {
        try
        {
            return directory is null ? null : MachineConfig.TryLoad(directory);
        }
        catch (ConfigurationException e)
        {
            warnings.Add(e.Message);
            return null;
        }
    }

    private static IEnumerable<string> Room(IReadOnlyList<EtcdMember> members, MachineConfig? config)
    {
        if (members.Any(m => m.Status?.IsFull == true))
        {
            yield return "etcd is over its quota (NOSPACE) and rejects writes. Automatic defragmentation starts within a minute; if that is not enough, delete objects or raise etcdQuota in config.yaml on every server";
        }
        else if (config is not null && members.MaxBy(m => m.Status?.DatabaseBytes) is { Status: { } status } member && status.DatabaseBytes >= config.EtcdQuotaBytes * StoreRoom.Warning)
        {
            yield return $"etcd member {member.Name} uses {status.DatabaseBytes >> 20} of {config.EtcdQuotaBytes >> 20} MiB, and writes are rejected at {StoreRoom.Usable(config.EtcdQuotaBytes) >> 20} MiB: "
                + "run 'kubectl get events --field-selector reason=StoreNearlyFull' to see what fills it, then delete objects or raise etcdQuota in config.yaml on every server";
        }
    }

    /// <summary>Says that snapshots do not come; null when they do, or none are wanted.</summary>
    /// <param name="last">When the last one was taken; null when there is none.</param>
    /// <param name="begun">Since when there is a cluster; null when that is not known.</param>
    /// <param name="interval">Time from one to the next; zero for none.</param>
    /// <param name="now">The time.</param>
    internal static string? SnapshotWarning(DateTimeOffset? last, DateTimeOffset? begun, TimeSpan interval, DateTimeOffset now)
    {
        // One that is late is being taken; a second one that is late will not come by itself.
        if (interval <= TimeSpan.Zero || (last ?? begun) is not { } since || now - since <= interval * 2)
        {
            return null;
        }

        var what = last is null ? "no snapshot was ever taken" : string.Create(CultureInfo.InvariantCulture, $"the last snapshot is {(now - since).TotalHours:0} h old");
        return $"{what}: run 'trireme snapshot save' on a server to see the error";
    }

    private async Task<Tuple<List<PersistentVolumeClaim>, List<PersistentVolume>>?> VolumesAsync(CancellationToken cancellationToken) =>
        new((await client.ListAsync<PersistentVolumeClaim>(null, null, cancellationToken)).Items, (await client.ListAsync<PersistentVolume>(null, null, cancellationToken)).Items);

    private async Task<SupervisorResponse?> SupervisorAsync(CancellationToken cancellationToken) =>
        directory is not null && Directory.Exists(directory.Run) ? await new SupervisorClient(directory).SendAsync(new SupervisorRequest("list"), cancellationToken) : null;

    // What the cluster does not know of the machine that is asked: its node may be ready while something on it starts again and again.
    private IEnumerable<string> Faults(SupervisorResponse? supervisor) => supervisor is null
        ? []
        : supervisor.Faults.Select(f => $"this machine's supervisor restarted a failed task: {f}").Concat(supervisor.Components
            .Where(c => c.State == ComponentStatus.BackOff)
            .Select(c => $"{c.Name} keeps crashing on this machine: {c.LastExit} (see {directory!.LogOf(c.Name)})"));

    private static MemberStatus Read(EtcdMember member) => new(
        member.Name,
        MemberName.MachineNameOf(member.Name),
        member.Id.ToString("x", CultureInfo.InvariantCulture),
        member.IsHealthy,
        member.Status?.IsLeader == true,
        member.IsLearner,
        [.. member.PeerUrls.Select(u => u.GetLeftPart(UriPartial.Authority))],
        member.Status?.Version ?? "",
        member.Status?.DatabaseBytes ?? 0)
    {
        Slow = member.IsSlow,
    };

    private static NodeStatus Read(Node node) => new(
        node.Metadata.Name ?? "",
        node.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Zone) ?? "",
        node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true,
        node.IsReady(),
        node.InternalAddress()?.ToString() ?? "",
        node.Status?.NodeInfo?.KubeletVersion ?? "",
        MemberlessServer.WordOf(node) == MemberlessServer.StandsBy)
    {
        AwaitsPodNetwork = node.AwaitsPodNetwork(),
        Problems = NodeProblems.Of(node),
    };

    // Judged as they arrive: after the wait for a slow etcd, every Lease would look expired.
    private async Task<List<LeaderStatus>?> LeadersAsync(CancellationToken cancellationToken) =>
        [.. (await client.ListAsync<Lease>("kube-system", null, cancellationToken)).Items.Where(l => s_elected.Contains(l.Metadata.Name)).Select(Read)];

    private LeaderStatus Read(Lease lease)
    {
        var spec = lease.Spec;
        var expired = spec?.RenewTime is not { } renewed || time.GetUtcNow() - renewed > TimeSpan.FromSeconds(spec.LeaseDurationSeconds ?? 0);
        return new LeaderStatus(lease.Metadata.Name ?? "", spec?.HolderIdentity ?? "", spec?.RenewTime, expired, spec?.LeaseTransitions ?? 0);
    }

    private static List<ZoneStatus> Zones(IReadOnlyList<NodeStatus> nodes, IReadOnlyList<EtcdMember>? members, Quorum? quorum) =>
    [
        .. nodes.GroupBy(n => n.Zone).OrderBy(z => z.Key, StringComparer.Ordinal).Select(zone =>
        {
            if (members is null || quorum is not { } q)
            {
                return new ZoneStatus(zone.Key, zone.Count(), null, null);
            }

            var here = members.Where(m => !m.IsLearner && zone.Any(n => n.Name == MemberName.MachineNameOf(m.Name))).ToList();
            return new ZoneStatus(zone.Key, zone.Count(), here.Count, q.Healthy - here.Count(m => m.IsHealthy) >= q.Needed);
        }),
    ];

    private static void AddWarnings(
        List<string> warnings, Quorum? quorum, IReadOnlyList<ApiServerStatus> servers, IReadOnlyList<LeaderStatus> leaders, IReadOnlyList<NodeStatus> nodes, List<ZoneStatus> zones)
    {
        if (quorum?.Warning is { } warning)
        {
            warnings.Add(warning);
        }

        warnings.AddRange(servers.Where(s => !s.Ready).Select(s => $"API server {s.Address} is not ready: {s.Reason}"));
        warnings.AddRange(leaders.Where(l => l.Expired || l.Holder.Length == 0).Select(l => $"{l.Component} has no leader"));
        warnings.AddRange(nodes.Where(n => !n.Ready).Select(n => $"node {n.Name} is not ready{(n.AwaitsPodNetwork ? ": it is waiting for a pod network" : "")}"));
        warnings.AddRange(nodes.SelectMany(n => n.Problems, (n, problem) => $"node {n.Name} reports {problem}"));
        if (quorum is { Voters: >= 3, Margin: > 0 })
        {
            warnings.AddRange(zones.Where(z => z.Expendable == false).Select(z => $"the loss of zone {(z.Name.Length > 0 ? z.Name : "(none)")} would stop writes"));
        }
    }

    /// <summary>Which machines run engines that are known to be unsound.</summary>
    internal static IEnumerable<string> EngineWarnings(IEnumerable<EtcdMember> members, IEnumerable<Node> nodes)
    {
        var stores = members.Select(m => (Engine: Engine.Etcd, Text: m.Status?.Version, Machine: MemberName.MachineNameOf(m.Name)));
        var runtimes = nodes.Select(n => (Engine: Engine.Containerd, Text: n.Status?.NodeInfo?.ContainerRuntimeVersion, Machine: n.Metadata.Name ?? ""))
            .Where(r => r.Text?.StartsWith("containerd://", StringComparison.Ordinal) == true);
        return stores.Concat(runtimes)
            .Select(e => (e.Engine, e.Machine, Version: PackageVersion.Upstream(e.Text ?? "")))
            .Where(e => e.Version is not null)
            .GroupBy(e => (e.Engine, e.Version))
            .Select(g => (Warning: g.Key.Engine.Warning(g.Key.Version!), Machines: string.Join(", ", g.Select(e => e.Machine).Order(StringComparer.Ordinal))))
            .Where(w => w.Warning is not null)
            .Select(w => $"{w.Warning} ({w.Machines}): to update it, run 'trireme phase engines' on one machine at a time");
    }

    private async Task<T?> TryAsync<T>(Func<CancellationToken, Task<T?>> read, string what, List<string> warnings, CancellationToken cancellationToken, TimeSpan extraTime = default)
        where T : class
    {
        using var timeout = new CancellationTokenSource(s_patience + extraTime, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await read(either.Token);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested && (e is OperationCanceledException || ExpectedFailure.Is(e)))
        {
            lock (warnings)
            {
                warnings.Add($"{what} cannot be read: {(e is OperationCanceledException ? "timed out" : e.Message)}");
            }

            return null;
        }
    }
}
