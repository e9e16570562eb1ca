using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.StorageSetup;

/// <summary>Stores an operator's requests in the API, and waits for the storage agents to carry them out.</summary>
/// <remarks>Refusals and timeouts are a <see cref="PhaseException"/>. A request outlives a timeout.</remarks>
public sealed class StorageAdmin(IApiClient client, TimeProvider time, Action<string> say)
{
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan s_agentTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan s_resumeTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Whether the removal of a node that is down gives up writes which only it has.</summary>
    public bool AcceptsDataLoss { get; set; }

    /// <summary>How long to wait for each step.</summary>
    public TimeSpan Timeout { get; init; } = DefaultTimeout;

    /// <summary>Whether the space of files stays unallocated, as in labs.</summary>
    public bool Sparse { get; init; }

    private StorageWait Wait => new(time, say, Timeout);

    private TimeSpan AgentTimeout => Timeout < s_agentTimeout ? Timeout : s_agentTimeout;

    private StorageWait AgentWait => new(time, say, AgentTimeout);

    private LayoutAdmin Layouts => new(client, time, say, Timeout);

    private ReadinessWait Readiness => new(time, say, AgentTimeout);

    /// <summary>Enables storage. With a size, it also adds a file on each suitable node that has no disk.</summary>
    public Task EnableAsync(long? fileBytes, bool force, CancellationToken cancellationToken) =>
        EnableAsync(fileBytes, force, new(), cancellationToken);

    /// <summary>The same with a layout, which it also gives to storage that is already enabled.</summary>
    public Task EnableAsync(long? fileBytes, bool force, LayoutWish wish, CancellationToken cancellationToken) =>
        Wait.RetryAsync(() => EnableOnceAsync(fileBytes, force, wish, cancellationToken), cancellationToken);

    /// <summary>What the layout needs, such as "disks on three nodes".</summary>
    public async Task<string> RequirementAsync(CancellationToken cancellationToken) =>
        (await LayoutAsync(cancellationToken)).Requirement;

    internal async Task<StorageLayout> LayoutAsync(CancellationToken cancellationToken) =>
        StorageLayout.Of((await StorageRecords.ReadAsync(client, cancellationToken))?.Copies);

    /// <summary>Adds the disk that <paramref name="describe"/> puts in the request, and waits until it is up.</summary>
    public async Task AddAsync(
        string node,
        Func<DiskRequest, DiskRequest> describe,
        bool force,
        CancellationToken cancellationToken
    )
    {
        await Readiness.ReadAsync(ReportAsync, cancellationToken);
        var found = await Readiness.ReadAsync(stop => NodeAsync(node, stop), FindUnready, cancellationToken);
        var nodes = await Readiness.ReadAsync(MachinesAsync, cancellationToken);
        if (StoragePreflight.ObstacleOf(found, nodes, force) is { } obstacle)
        {
            throw new PhaseException($"Cannot add a disk: {obstacle}");
        }

        if (await Readiness.ReadAsync(stop => Layouts.LacksZoneAsync(found, nodes, stop), cancellationToken))
        {
            throw new PhaseException($"Cannot add a disk: {node} has no zone, so its side is unknown");
        }

        var request = await RequestAsync(node, describe, cancellationToken);
        await Wait.UntilAsync(() => PendingDiskAsync(request, cancellationToken), cancellationToken);
    }

    /// <summary>Waits for all copies and the three monitors of the requested layout, and for the StorageClass.</summary>
    public Task WaitUntilHealthyAsync(CancellationToken cancellationToken) =>
        Wait.UntilAsync(() => PendingHealthAsync(cancellationToken), cancellationToken);

    /// <summary>Removes one disk, named by its path or as osd.N, or else all of a node's daemons.</summary>
    /// <returns>False if the node is lost, and its removal has to wait for more than time.</returns>
    public async Task<bool> RemoveAsync(string node, string? disk, bool force, CancellationToken cancellationToken)
    {
        var health = await Readiness.ReadAsync(ReportAsync, cancellationToken);
        var found = await client.FindAsync<Node>(null, node, cancellationToken);
        var witness = found is null
            ? (await WitnessRecords.ReadAsync(client, [], cancellationToken)).Find(other => other.Name == node)
            : null;
        if (found is null && witness is null && !health.Nodes().Contains(node))
        {
            throw new PhaseException($"Node {node} is not part of replicated storage: see 'trireme storage status'");
        }

        var removal = (witness?.Report is { } report ? new(node, report.MachineId) : RemovalOf(node, found)) with
        {
            Force = force,
            AcceptsDataLoss = AcceptsDataLoss,
            Disk = disk is null ? null : DiskOf(found, disk),
        };
        await StorageRecords.UpdateAsync(client, settings => settings.With(removal), cancellationToken);

        // Lost monitors are only given up together, so each of these requests has to stay.
        var isDeclaredLost = force && disk is null && !IsRunningCeph(found) && witness?.IsReady != true;
        var hasSides = health.CopySets.Any(set => StorageLayout.Of(set.Wanted).HasSides);
        var isStale = (hasSides || AcceptsDataLoss) && health.Problems.Contains(StorageReport.StaleProblem);
        if (isDeclaredLost && !isStale && health.State is StorageState.Unknown or StorageState.Unavailable)
        {
            say($"{node} is recorded as lost. Do the same for other lost nodes, then see 'trireme storage status'");
            return false;
        }

        await Wait.UntilAsync(() => PendingRemovalAsync(removal, cancellationToken), cancellationToken);
        return true;
    }

    /// <summary>Withdraws a node's unfinished removals.</summary>
    public async Task CancelRemovalAsync(string node, CancellationToken cancellationToken)
    {
        if ((await StorageRecords.ReadAsync(client, cancellationToken))?.Removals.Any(IsPending) != true)
        {
            throw new PhaseException($"No removal is in progress on {node}");
        }

        await WithdrawAsync(IsPending, cancellationToken);

        bool IsPending(StorageRemoval removal) => removal.Node == node && !removal.IsDone;
    }

    /// <summary>Releases the space reserve for some time; zero ends that.</summary>
    public async Task UnblockAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        await Readiness.ReadAsync(ReportAsync, cancellationToken);
        var isReleased = duration > TimeSpan.Zero;
        await SpaceReserve.ReleaseAsync(client, isReleased ? time.GetUtcNow() + duration : default, cancellationToken);
        await Wait.UntilAsync(
            async () =>
                (await ReportAsync(cancellationToken)).Usage?.LimitPercent == SpaceReserve.LimitPercent(isReleased)
                    ? null
                    : "Ceph has not applied the new limit",
            cancellationToken
        );

        // Each OSD notices a new limit a few seconds later.
        var stillFull = await new StorageWait(
            time,
            say,
            Timeout < s_resumeTimeout ? Timeout : s_resumeTimeout
        ).TryUntilAsync(
            async () =>
                isReleased && (await ReportAsync(cancellationToken)).Usage is { Full: true }
                    ? "writes are still blocked"
                    : null,
            cancellationToken
        );
        if (stillFull is not null)
        {
            throw new PhaseException(
                "The reserve is used up too. Delete snapshots or claims that no pod uses, "
                    + "or add a disk beside each full one with 'trireme storage add'. "
                    + "To delete a claim whose pod cannot stop, force-delete the pod and delete its VolumeAttachment"
            );
        }
    }

    /// <summary>The health report, with the problems and pending requests of the agents among its warnings.</summary>
    public async Task<StorageReport> StatusAsync(CancellationToken cancellationToken)
    {
        var report = await ReportAsync(cancellationToken);
        var nodes = await MachinesAsync(cancellationToken);
        var settings = await StorageRecords.ReadAsync(client, cancellationToken) ?? StorageSettings.Empty;
        var peers = nodes.ConvertAll(StorageNode.Of);
        var witnesses = StorageLayout.Of(settings.Copies).HasSides
            ? await WitnessRecords.ReadAsync(client, peers, cancellationToken)
            : [];
        string?[] warnings =
        [
            .. report.Warnings,
            settings.Message,
            report.Problems.Contains(StorageReport.StaleProblem)
                ? "start the machines whose disks are down. If one is lost for good, "
                    + "'trireme storage remove NODE --force --accept-data-loss' continues with older data"
                : null,
            .. witnesses.Select(witness => LayoutAdmin.ObstacleOf(witness, peers)),
            .. witnesses.Select(witness => witness.Report?.Error is { } error ? $"{witness.Name}: {error}" : null),
            .. settings.Disks.Select(disk => $"adding a disk on {disk.Node}"),
            .. settings
                .Removals.Where(removal => !removal.IsDone)
                .Select(removal => $"removing storage from {removal.Node}: {removal.Message ?? "not started"}"),
            .. nodes.SelectMany(node => ProblemsOf(node, nodes)),
            .. StoragePreflight.SupportWarnings(nodes, time.GetUtcNow()),
        ];
        return report with { Warnings = [.. warnings.OfType<string>()] };
    }

    /// <summary>What each node and witness has last reported of itself, by its name.</summary>
    public async Task<IReadOnlyDictionary<string, NodeReport>> MachineReportsAsync(CancellationToken cancellationToken)
    {
        var nodes = (await MachinesAsync(cancellationToken)).ConvertAll(StorageNode.Of);
        return nodes
            .Concat(await WitnessRecords.ReadAsync(client, nodes, cancellationToken))
            .Where(machine => machine.Report is not null)
            .DistinctBy(machine => machine.Name)
            .ToDictionary(machine => machine.Name, machine => machine.Report!);
    }

    /// <summary>The health report of a cluster that has storage enabled.</summary>
    public async Task<StorageReport> ReportAsync(CancellationToken cancellationToken) =>
        await StorageHealth.ReadAsync(client, time, cancellationToken)
        ?? throw new PhaseException("Replicated storage is not enabled: run 'trireme storage enable'");

    internal static StorageRemoval RemovalOf(string name, Node? node) =>
        new(name, node is null ? "" : StorageRecords.ReportOf(node)?.MachineId ?? "");

    private static bool HasAgent(Node node) => StorageRecords.ReportOf(node) is not null;

    private static string? FindUnready(Node node) =>
        node switch
        {
            _ when !node.IsReady() => $"{node.Metadata.Name} is not Ready",
            _ when !HasAgent(node) => $"{node.Metadata.Name} has not reported yet",
            _ => null,
        };

    private static bool IsRunningCeph(Node? node) =>
        node is not null && node.IsReady() && StorageRecords.ReportOf(node) is not { Daemons: [] };

    private static IEnumerable<string?> ProblemsOf(Node node, IReadOnlyList<Node> nodes)
    {
        var report = StorageRecords.ReportOf(node);
        var onlyMounts = report is { Daemons: [] } && !report.MissingPackages.Contains(CephPrograms.ClientPackage);
        yield return onlyMounts ? null : StoragePreflight.ObstacleOf(node, nodes, force: true);
        yield return StoragePreflight.MountWarningOf(node);
        yield return report?.Error is { } error ? $"{node.Metadata.Name}: {error}" : null;
        foreach (var disk in report?.Disks.Where(disk => disk.State == DiskState.Missing) ?? [])
        {
            yield return $"{node.Metadata.Name}: {disk.Path} is missing or was overwritten; add another disk";
        }
    }

    private static Guid DiskOf(Node? node, string name)
    {
        var disks = (node is null ? null : StorageRecords.ReportOf(node))?.Disks ?? [];
        var matches = disks
            .Where(disk => disk.State != DiskState.Rejected && (disk.Path == name || $"osd.{disk.Osd}" == name))
            .ToList();
        return matches is [var only]
            ? only.Id
            : throw new PhaseException($"'{name}' does not identify a disk of this node: see 'trireme storage status'");
    }

    private async Task EnableOnceAsync(
        long? fileBytes,
        bool force,
        LayoutWish wish,
        CancellationToken cancellationToken
    )
    {
        var (nodes, layout, isNew) = await PreflightAsync(force, wish, cancellationToken);
        var settings = await StorageRecords.UpdateAsync(
            client,
            current => isNew && layout.HasSides ? current with { Copies = layout.Copies } : current,
            cancellationToken
        );
        if (await ReportAsync(cancellationToken) is { Error: not null, Monitors: { Count: > 0 } monitors })
        {
            say(
                $"Ceph already has monitors on {string.Join(", ", monitors.Select(monitor => monitor.Node))}. "
                    + "For each that is permanently lost, run 'trireme storage remove NODE --force'"
            );
        }

        foreach (var node in nodes)
        {
            await Wait.UntilAsync(() => PendingClientAsync(node, cancellationToken), cancellationToken);
        }

        if (fileBytes is { } bytes)
        {
            await AddFilesAsync(nodes, bytes, layout, settings, cancellationToken);
        }

        if (wish.Copies is not null && layout != await LayoutAsync(cancellationToken))
        {
            var machines = await MachinesAsync(cancellationToken);
            await Layouts.RequestAsync(layout, () => ReportAsync(cancellationToken), machines, cancellationToken);
        }

        // A layout that was already requested may be unfinished, if an earlier command timed out or was interrupted.
        // Without a running disk there is nothing to wait for, and 'cluster apply' adds its disks afterwards.
        var report = await ReportAsync(cancellationToken);
        var hasData = report.CopySets.Count > 0 && report.Disks.Any(disk => disk.Up);
        if (fileBytes is not null || (wish.Copies is not null && hasData))
        {
            await WaitUntilHealthyAsync(cancellationToken);
        }
    }

    private async Task AddFilesAsync(
        List<string> nodes,
        long bytes,
        StorageLayout layout,
        StorageSettings settings,
        CancellationToken cancellationToken
    )
    {
        var machines = (await MachinesAsync(cancellationToken)).Where(node => nodes.Contains(node.Metadata.Name!));
        var sides = StorageLayout.SidesOf(LayoutAdmin.HostsOf(machines, new()));
        List<DiskRequest> requests = [];
        foreach (var node in nodes)
        {
            var report = await AgentAsync(node, cancellationToken);
            var present = report
                .Disks.Where(disk => disk.State is DiskState.Ready or DiskState.Preparing)
                .Select(disk => disk.Id);
            var requested = settings.Disks.Where(disk => disk.Node == node).Select(disk => disk.Id);

            // A machine that is a whole side holds all of that side's copies, each on a disk of its own.
            var wanted = sides.Exists(side => side.All(host => host.Name == node)) ? layout.CopiesPerDomain : 1;
            for (var count = present.Union(requested).Count(); count < wanted; count++)
            {
                requests.Add(await RequestAsync(node, disk => disk with { SizeBytes = bytes }, cancellationToken));
            }
        }

        foreach (var request in requests)
        {
            await Wait.UntilAsync(() => PendingDiskAsync(request, cancellationToken), cancellationToken);
        }
    }

    /// <returns>The nodes that can take a disk, the layout, and whether storage is not enabled yet.</returns>
    private async Task<EnablePlan> PreflightAsync(bool force, LayoutWish wish, CancellationToken cancellationToken)
    {
        var nodes = await MachinesAsync(cancellationToken);
        var isNew = await StorageHealth.ReadAsync(client, time, cancellationToken) is null;
        var existing = await LayoutAsync(cancellationToken);
        var hosts = LayoutAdmin.HostsOf(nodes, wish);
        var usual = isNew ? StorageLayout.Choose(hosts, hasWitness: true) : existing;
        var layout = wish.Copies is null ? usual : StorageLayout.Of(wish.Copies);
        var asked = nodes.Count < layout.Domains ? [] : nodes.ConvertAll(node => node.Metadata.Name!);
        await Task.WhenAll(asked.Select(node => StorageRecords.SetAgentAsync(client, node, true, cancellationToken)));

        // Once monitors run, they report a skew themselves.
        var running = nodes.Where(node => isNew && node.IsReady()).Select(node => node.Metadata.Name!);
        var skew = await new NodeClocks(client, time).FindSkewAsync([.. running], AgentTimeout, cancellationToken);
        await AgentWait.TryUntilAsync(
            async () =>
            {
                nodes = await MachinesAsync(cancellationToken);
                var ready = nodes.FindAll(node => node.IsReady());
                var isComplete = ready.Count >= layout.Domains && ready.TrueForAll(HasAgent);
                return isComplete || asked.Count == 0 ? null : "not all nodes have reported yet";
            },
            cancellationToken
        );

        var needsWitness = asked.Count > 0 && layout.HasSides && !existing.HasSides;
        var isOptional = wish.Copies is null && nodes.Count >= StorageLayout.Default.Domains;
        var search = needsWitness ? await Layouts.FindWitnessAsync(nodes, isOptional, cancellationToken) : null;
        var fallsBack = search is WitnessSearch.Unavailable && isOptional;
        layout = fallsBack ? StorageLayout.Default : layout;
        var preflight = StoragePreflight.Of(nodes, force, time.GetUtcNow(), layout);
        if (search is WitnessSearch.Unavailable(var reason))
        {
            (fallsBack ? preflight.Warnings : preflight.Errors).Add(
                $"volumes survive the loss of either side only with a witness, and {reason}"
            );
        }

        if (skew is not null)
        {
            (force ? preflight.Warnings : preflight.Errors).Add(skew.Message);
        }

        preflight.Warnings.ForEach(warning => say($"Warning: {warning}"));
        if (preflight.Errors.Count == 0)
        {
            if (needsWitness && layout.HasSides)
            {
                say($"Volumes get {layout.Describe(hosts)}");
            }

            var suitable = nodes.Where(node => StoragePreflight.ObstacleOf(node, nodes, force) is null);
            return new([.. suitable.Select(node => node.Metadata.Name!)], layout, isNew);
        }

        if (await StorageHealth.ReadAsync(client, time, cancellationToken) is null)
        {
            await Task.WhenAll(
                asked.Select(node => StorageRecords.SetAgentAsync(client, node, false, cancellationToken))
            );
            await WitnessRecords.DeleteAsync(client, cancellationToken);
        }

        throw new PhaseException($"Cannot enable replicated storage: {string.Join("; ", preflight.Errors)}");
    }

    private async Task<DiskRequest> RequestAsync(
        string node,
        Func<DiskRequest, DiskRequest> describe,
        CancellationToken cancellationToken
    )
    {
        var agent = await AgentAsync(node, cancellationToken);
        var request = describe(new DiskRequest(Guid.NewGuid(), node, agent.Token) { Sparse = Sparse });
        await StorageRecords.UpdateAsync(client, settings => settings.With(request), cancellationToken);
        return request;
    }

    private async Task<string?> PendingClientAsync(string node, CancellationToken cancellationToken)
    {
        var agent = await AgentAsync(node, cancellationToken);
        return agent.IsClient ? null : await DelayOfAsync(agent, cancellationToken) ?? "Ceph's monitors are starting";
    }

    private async Task<string?> PendingDiskAsync(DiskRequest request, CancellationToken cancellationToken)
    {
        var agent = await AgentAsync(request.Node, cancellationToken);
        switch (Array.Find(agent.Disks, disk => disk.Id == request.Id))
        {
            case { State: DiskState.Rejected or DiskState.Missing } failed:
                throw new PhaseException(
                    $"Cannot add the disk on {request.Node}: {failed.Error ?? "it has disappeared"}"
                );
            case null when agent.Token != request.Token:
                throw new PhaseException($"{request.Node} has restarted, which may rename devices: run this again");
            case { State: DiskState.Ready } ready:
                var health = await ReportAsync(cancellationToken);
                if (!health.Disks.Any(disk => disk.Osd == ready.Osd && disk.Up))
                {
                    return $"the disk on {request.Node} is starting";
                }

                say($"Added {ready.Path} on {request.Node} as osd.{ready.Osd}");
                return null;
            default:
                return await DelayOfAsync(agent, cancellationToken) ?? $"{request.Node} is preparing its disk";
        }
    }

    private async Task<string?> PendingHealthAsync(CancellationToken cancellationToken)
    {
        var report = await ReportAsync(cancellationToken);
        if (report.Problems.Contains(StorageReport.DamageProblem))
        {
            return $"{StorageReport.DamageProblem}: see 'trireme storage status'";
        }

        if (report is { State: StorageState.Degraded, Problems: [var problem, ..] })
        {
            return problem;
        }

        if (report is not { State: StorageState.Healthy, MonitorsCanLose: > 0 })
        {
            return report is { Error: null, CopySets.Count: 0 }
                ? $"Ceph has no pool yet, which needs {await RequirementAsync(cancellationToken)}"
                : "Ceph does not have all copies and three monitors yet";
        }

        var machines = await MachinesAsync(cancellationToken);
        var witnesses = await WitnessRecords.ReadAsync(client, machines.ConvertAll(StorageNode.Of), cancellationToken);
        if (LayoutAdmin.FindUnfinishedStep(await LayoutAsync(cancellationToken), report, witnesses) is { } step)
        {
            return step;
        }

        var storageClass = await client.FindAsync<StorageClass>(
            null,
            ReplicatedStorage.StorageClass,
            cancellationToken
        );
        return storageClass is null ? "the StorageClass does not exist yet" : null;
    }

    private async Task<string?> PendingRemovalAsync(StorageRemoval request, CancellationToken cancellationToken)
    {
        var settings = await StorageRecords.ReadAsync(client.Confirmed(), cancellationToken);
        var removal = settings?.Removals.FirstOrDefault(request.HasSameTarget)
            ?? throw new PhaseException("The removal was cancelled");
        if (removal is { IsBlocked: true, IsDone: false })
        {
            await WithdrawAsync(request.HasSameTarget, cancellationToken);
            var hint = request.Force ? "" : " (--force accepts fewer copies)";
            throw new PhaseException($"Cannot remove storage from {request.Node}: {removal.Message}{hint}");
        }

        return removal.IsDone ? null : removal.Message ?? settings!.Message ?? "the removal has not started";
    }

    private async Task WithdrawAsync(Func<StorageRemoval, bool> matches, CancellationToken cancellationToken) =>
        await StorageRecords.UpdateAsync(
            client,
            settings => settings with { Removals = [.. settings.Removals.Where(removal => !matches(removal))] },
            cancellationToken
        );

    private async Task<string?> DelayOfAsync(NodeReport agent, CancellationToken cancellationToken) =>
        agent.Error ?? (await StorageRecords.ReadAsync(client, cancellationToken))?.Message;

    private async Task<NodeReport> AgentAsync(string node, CancellationToken cancellationToken) =>
        StorageRecords.ReportOf(await NodeAsync(node, cancellationToken))
        ?? throw new PhaseException($"The storage agent of {node} has stopped: see logs/storage-agent.log there");

    // Simulated and foreign nodes have no supervisor that could run an agent.
    private async Task<List<Node>> MachinesAsync(CancellationToken cancellationToken)
    {
        var nodes = await client.ListAsync<Node>(null, null, cancellationToken);
        return nodes.Items.FindAll(node =>
            node.Metadata.Annotations?.ContainsKey(MachineIdentity.IdAnnotation) == true
        );
    }

    private async Task<Node> NodeAsync(string name, CancellationToken cancellationToken) =>
        await client.FindAsync<Node>(null, name, cancellationToken)
        ?? throw new PhaseException($"Node {name} does not exist: see 'kubectl get nodes'");

    private sealed record EnablePlan(List<string> Nodes, StorageLayout Layout, bool IsNew);
}
