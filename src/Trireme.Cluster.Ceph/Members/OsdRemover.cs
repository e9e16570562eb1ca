using System.Text.Json;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>One round of OSD removals. An OSD is purged only when Ceph shows that its data is elsewhere.</summary>
internal sealed class OsdRemover(
    CephClient ceph,
    StorageGate gate,
    CephMaps maps,
    IReadOnlyList<StorageNode> nodes,
    IReadOnlyList<StorageRemoval> removals,
    Func<CancellationToken, Task<List<StorageNode>>> readNodes
)
{
    /// <summary>Each check must see the result of the last purge, so a round does only one.</summary>
    public bool HasPurged { get; private set; }

    /// <summary>The OSDs whose data is to move to others.</summary>
    public HashSet<Guid> Draining { get; } = [];

    public static List<OsdEntry> TargetsOf(StorageRemoval removal, CephMaps maps, StorageNode node)
    {
        return [.. maps.Osds.Where(osd => osd.Host == removal.Node && IsMeant(osd))];

        bool IsMeant(OsdEntry osd)
        {
            var isReported = node.Report?.Disks.Any(d => d.Id == osd.Uuid) == true;

            // A running OSD that no report accounts for may be a successor's.
            var isOfMachine = isReported ? node.IsTargetOf(removal) : !osd.IsUp;
            return removal.Disk is { } disk ? osd.Uuid == disk : isOfMachine;
        }
    }

    /// <summary>Whether an OSD is down, and its live node has lost it or has a new disk in its place.</summary>
    public static bool IsAbandoned(OsdEntry osd, StorageNode node)
    {
        if (osd.IsUp || node.LiveReport is not { } report)
        {
            return false;
        }

        return report.Disks.FirstOrDefault(d => d.Id == osd.Uuid) switch
        {
            null => !report.Daemons.Any(d => $"{d.Type}.{d.Id}" == osd.Name),
            { State: DiskState.Rejected } => true,
            { State: DiskState.Missing } lost => report
                .Disks.SkipWhile(d => d != lost)
                .Any(d => d.State == DiskState.Ready && (d.Path == lost.Path || (d.IsFile && lost.IsFile))),
            _ => false,
        };
    }

    /// <summary>Finishes interrupted purges, and purges abandoned OSDs once all data has all copies again.</summary>
    public async Task CleanUpAsync(CancellationToken cancellationToken)
    {
        foreach (var osd in maps.Osds)
        {
            if (maps.RemovedDisks.Contains(osd.Uuid))
            {
                Draining.Add(osd.Uuid);
                await PurgeAsync(osd, cancellationToken);
            }
            else if (IsAbandoned(osd, StorageNode.Named(nodes, osd.Host ?? "")))
            {
                Draining.Add(osd.Uuid);
                await TryPurgeAsync(osd, acceptsFewerCopies: false, isAutomatic: true, cancellationToken);
            }
        }
    }

    /// <summary>Takes the next step of a removal.</summary>
    /// <returns>The request with its progress; null if none of its OSDs is left.</returns>
    public async Task<StorageRemoval?> AdvanceAsync(StorageRemoval removal, CancellationToken cancellationToken)
    {
        var node = StorageNode.Named(nodes, removal.Node);
        if (TargetsOf(removal, maps, node) is not [var next, ..] targets)
        {
            // Ceph shows the OSD of a machine that has just died as up for a few seconds.
            var reported = node.Report?.Disks ?? [];
            var unknown = maps.Osds.FirstOrDefault(o => o.Host == node.Name && !reported.Any(d => d.Id == o.Uuid));
            return removal.Disk is null && unknown is not null
                ? removal with
                {
                    IsBlocked = false,
                    Message = $"{unknown.Name} is still up",
                }
                : null;
        }

        var working = Remaining(maps).FindAll(o => o.IsUp);
        var holdsData = targets.Exists(osd => MayHoldData(osd, maps));
        var isLost =
            IsAbandoned(next, node)
            || node.LiveReport?.Disks.Any(d => d.Id == next.Uuid && d.State == DiskState.Missing) == true;
        var isForced = removal.Force || (isLost && !next.IsUp);
        if (holdsData && CheckCopies(maps.Layout, working, isForced, next.IsUp) is { } shortage)
        {
            return Blocked($"{shortage}: add a disk first");
        }

        var down = targets.FindAll(osd => !osd.IsUp);
        var mayBeStale = holdsData && down.Count > 0 && (maps.Layout.HasSides || removal.AcceptsDataLoss);
        if (mayBeStale && await IsAnyStaleAsync(cancellationToken))
        {
            if (!removal.AcceptsDataLoss)
            {
                return Blocked($"{down[0].Name} may have the newest writes: start it, or pass --accept-data-loss");
            }

            // Ceph then stops waiting for these OSDs, and serves the older copies.
            foreach (var osd in down)
            {
                await ceph.RunAsync(
                    new("osd lost") { ["id"] = osd.Id, ["yes_i_really_mean_it"] = true },
                    cancellationToken
                );
            }
        }

        // Data that can still be moved keeps all copies, even when forced.
        var acceptsFewerCopies = isForced && (!maps.Layout.CanPlaceOn(DiskHost.Of(working)) || !next.IsUp);
        if (holdsData && acceptsFewerCopies && CordonBeside(next, Remaining(maps), nodes) is { } cordon)
        {
            return Blocked($"{cordon}: uncordon it first");
        }

        if (holdsData && !acceptsFewerCopies)
        {
            var isStarting = targets.Exists(osd => osd.Weight > 0);
            if (isStarting)
            {
                var usage = CephMaps.Items(await ceph.QueryAsync(new("osd df"), cancellationToken), "nodes");
                if (CheckRoom(removal, usage, maps.Osds, Remaining(maps), maps.Layout) is { } held)
                {
                    return held;
                }

                var groups = await PlacementGroup.ListAsync(ceph, cancellationToken);
                if (!isForced && CheckDamage(targets, groups) is { } damage)
                {
                    return Blocked(damage);
                }
            }

            Draining.UnionWith(targets.Select(osd => osd.Uuid));
        }

        // Ceph would wait ten minutes before it replaces these copies, and for ever if many OSDs are down.
        Draining.UnionWith(down.Select(osd => osd.Uuid));
        var waiting = await TryPurgeAsync(next, acceptsFewerCopies, isAutomatic: false, cancellationToken);
        return removal with { IsBlocked = false, Message = waiting ?? $"removing {next.Name}" };

        StorageRemoval Blocked(string reason) => removal with { IsBlocked = true, Message = reason };
    }

    /// <summary>Why these OSDs must keep their data, or null. A move copies the primary's, which may be the bad one.</summary>
    public static string? CheckDamage(IEnumerable<OsdEntry> targets, PlacementGroup[] groups)
    {
        var holders = groups.Where(group => PlacementGroup.IsDamage(group.States)).SelectMany(group => group.Acting);
        return targets.FirstOrDefault(osd => holders.Contains(osd.Id)) is { } needed
            ? $"{needed.Name} may hold the only good copy of damaged data: repair it first, or pass --force"
            : null;
    }

    /// <summary>Checks the output of 'osd df' for room on the remaining OSDs.</summary>
    /// <returns>The removal with the reason why it cannot start; null if it can.</returns>
    public static StorageRemoval? CheckRoom(
        StorageRemoval removal,
        JsonElement[] usage,
        IEnumerable<OsdEntry> osds,
        IEnumerable<OsdEntry> remaining,
        StorageLayout layout
    )
    {
        var sizes = usage.ToLookup(o => CephMaps.Number(o, "id"), o => o.GetProperty("kb").GetInt64() << 10);

        // An OSD shows zeros until its first report to the manager, which distorts both the room and the data.
        // One that is marked out always does.
        var markedOut = usage
            .Where(o => o.GetProperty("reweight").GetDouble() == 0)
            .Select(o => CephMaps.Number(o, "id"));
        if (osds.FirstOrDefault(o => o.IsUp && sizes[o.Id].Sum() == 0 && !markedOut.Contains(o.Id)) is { } silent)
        {
            return removal with { IsBlocked = false, Message = $"{silent.Name} has not reported its size yet" };
        }

        var used = usage.Sum(o => o.GetProperty("kb_used_data").GetInt64() << 10);
        var working = remaining.Where(o => o.IsUp).ToLookup(o => o.Host ?? "");
        var hosts = DiskHost.Of(working.SelectMany(host => host));
        return layout.Fits(used / layout.Copies, hosts, host => working[host].Select(o => sizes[o.Id].Sum()))
            ? null
            : removal with
            {
                IsBlocked = true,
                Message = "the other disks have too little room for its data: add a disk first",
            };
    }

    /// <summary>Why too few copies would be left on these working OSDs, or null. No working copy leaves a single one.</summary>
    public static string? CheckCopies(StorageLayout layout, List<OsdEntry> working, bool isForced, bool isTargetUp)
    {
        var left = layout.CopiesOn(working);
        var servesWithFewer = left >= layout.Needed && (layout.Needed > 1 || !isTargetUp);
        if (layout.CanPlaceOn(DiskHost.Of(working)) || (isForced && servesWithFewer))
        {
            return null;
        }

        return layout.HasSides
            ? $"{layout.Copies} copies need {layout.Requirement}"
            : $"{(isForced ? layout.Needed : layout.Copies)} machines with a working disk are needed, and {left} would be left";
    }

    // Purging an OSD that is already down takes no copy away.
    private static string? CordonBeside(OsdEntry osd, List<OsdEntry> others, IReadOnlyList<StorageNode> current) =>
        osd.IsUp ? StorageNode.CordonAmong(current.Where(n => others.Exists(o => o.IsUp && o.Host == n.Name))) : null;

    private static bool MayHoldData(OsdEntry osd, CephMaps current) => osd.UpFrom > 0 && current.Pools.Length > 0;

    private List<OsdEntry> Remaining(CephMaps current) =>
        [
            .. current
                .Osds.Except(
                    removals
                        .Where(r => !r.IsDone)
                        .SelectMany(r => TargetsOf(r, current, StorageNode.Named(nodes, r.Node)))
                )
                .Where(osd => !current.RemovedDisks.Contains(osd.Uuid)),
        ];

    // Without a manager the answer is unknown, and the purge waits for one too.
    private async Task<bool> IsAnyStaleAsync(CancellationToken cancellationToken)
    {
        try
        {
            return PlacementGroup.IsStale(
                (await PlacementGroup.ListAsync(ceph, cancellationToken)).SelectMany(group => group.States)
            );
        }
        catch (CephException)
        {
            return false;
        }
    }

    private async Task<string?> TryPurgeAsync(
        OsdEntry osd,
        bool acceptsFewerCopies,
        bool isAutomatic,
        CancellationToken cancellationToken
    )
    {
        if (HasPurged)
        {
            return "another disk is being removed";
        }

        var cause = isAutomatic ? $"its machine no longer has {osd.Name}" : $"the removal of {osd.Name} was requested";
        return await WhyNeededAsync(osd, maps, acceptsFewerCopies, cancellationToken)
            ?? await gate(osd.Host!, cause, isAutomatic, PurgeIfUnneededAsync, cancellationToken);

        async Task PurgeIfUnneededAsync(CancellationToken token)
        {
            var current = await CephMaps.ReadAsync(ceph, token);
            if (current.Osds.Contains(osd) && await WhyNeededAsync(osd, current, acceptsFewerCopies, token) is null)
            {
                await ceph.RunAsync(
                    new("config-key set") { ["key"] = CephMaps.RemovedPrefix + osd.Uuid, ["val"] = osd.Name },
                    token
                );
                await PurgeAsync(osd, token);
            }
        }
    }

    private async Task<string?> WhyNeededAsync(
        OsdEntry osd,
        CephMaps current,
        bool acceptsFewerCopies,
        CancellationToken cancellationToken
    )
    {
        if (!MayHoldData(osd, current))
        {
            return null;
        }

        try
        {
            var groups = await PlacementGroup.ListAsync(ceph, cancellationToken);
            var others = Remaining(current).FindAll(o => o.Id != osd.Id);
            if (acceptsFewerCopies)
            {
                await ceph.RunAsync(
                    new("osd ok-to-stop") { ["ids"] = CephCommand.List($"{osd.Id}") },
                    cancellationToken
                );
                var isCovered = groups.Length > 0 && groups.All(group => group.IsServedBy(others, current.Layout));
                return isCovered
                    ? CordonBeside(osd, others, await readNodes(cancellationToken))
                    : $"some data does not have enough copies without {osd.Name}";
            }

            // With JSON output, this command succeeds whatever its verdict is.
            var verdict = await ceph.QueryAsync(
                new("osd safe-to-destroy") { ["ids"] = CephCommand.List($"{osd.Id}") },
                cancellationToken
            );
            var left = groups.Count(group => !group.IsClean || group.Acting.Contains(osd.Id));
            var isSafe = left == 0 && CephMaps.Items(verdict, "safe_to_destroy").Length > 0;
            return isSafe
                ? null
                : $"moving the data of {osd.Name}: {left} of {groups.Length} placement groups are left";
        }
        catch (CephException e)
        {
            return e.Message;
        }
    }

    private async Task PurgeAsync(OsdEntry osd, CancellationToken cancellationToken)
    {
        HasPurged = true;
        try
        {
            await ceph.RunAsync(new("osd down") { ["ids"] = CephCommand.List($"{osd.Id}") }, cancellationToken);
            await ceph.RunAsync(
                new("osd purge-actual") { ["id"] = osd.Id, ["yes_i_really_mean_it"] = true },
                cancellationToken
            );
        }
        catch (CephException e) when (e.Errno == CephException.Busy)
        {
            // It came up again. Its node now stops it, and a later round purges it.
        }
    }
}
