using Microsoft.Extensions.Logging;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <content>Keeps an OSD down while it does more harm than good.</content>
/// <remarks>Its process keeps running, so it is back within seconds when it is needed.</remarks>
internal sealed partial class MembershipLeader
{
    private readonly OsdPolicy _policy = new(time);
    private readonly OsdWriteTimer _writeTimer = new(ceph, time);

    /// <summary>Ends the suspensions that are due, and adds the faults to the nodes' assignments.</summary>
    /// <returns>The OSD to suspend next, if any.</returns>
    private async Task<(OsdEntry Osd, OsdFault Fault)?> JudgeOsdsAsync(
        Round round,
        CephMaps maps,
        string[] failingChecks,
        Dictionary<string, Assignment> assignments,
        CancellationToken cancellationToken
    )
    {
        var view = new OsdView(maps.Osds, round.Nodes, failingChecks) { Layout = maps.Layout };
        foreach (var osd in maps.Osds)
        {
            if (osd.Suspension is { HasEnded: false } suspension && _policy.MustReadmit(osd, suspension, view))
            {
                await ceph.RunAsync(Suspension.SetFlag(osd.Id, isSet: false), cancellationToken);
                await ceph.RunAsync((suspension with { HasEnded = true }).Store(), cancellationToken);
                logger.LogInformation("Readmitted {Osd} on {Node}", osd.Name, osd.Host);
            }
        }

        var times = await _writeTimer.MeasureAsync(view, _policy.SuspectsSlowness, cancellationToken);
        var isAnySlow = times.Values.Any(taken => taken >= OsdPolicy.SlowWrite && taken < OsdPolicy.HungWrite);
        var targets = isAnySlow ? await ReadBackfillTargetsAsync(cancellationToken) : [];
        var faults = _policy.Observe(view with { WriteTimes = times, BackfillTargets = targets });
        var areAllUp = maps.Quorum.Length == maps.Monitors.Length && maps.Osds.All(osd => osd.IsUp);
        _calmView = areAllUp && faults.Count == 0 && !_policy.SuspectsSlowness ? view : null;
        foreach (var node in faults.GroupBy(f => f.Osd.Host ?? "").Where(node => assignments.ContainsKey(node.Key)))
        {
            assignments[node.Key] = assignments[node.Key] with
            {
                Problem = OsdPolicy.Describe(node.First().Osd, node.First().Fault),
                SuspendedOsds = [.. node.Where(f => f.Osd.Suspension is { HasEnded: false }).Select(f => f.Osd.Id)],
            };
        }

        var candidates = faults.FindAll(f =>
            f.Osd is { IsUp: true, IsKeptDown: false, Suspension: null or { HasEnded: true } }
            && !OsdPolicy.IsNeeded(f.Osd, view)
            && OsdPolicy.IsWorthACopy(f.Fault, maps.Layout)
        );
        return candidates.Count > 0 ? candidates[0] : null;
    }

    // By default, no health check reports misplaced data.
    private async Task<List<int>> ReadBackfillTargetsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var groups = await PlacementGroup
                .ListAsync(ceph, cancellationToken)
                .WaitAsync(OsdPolicy.HungWrite, time, cancellationToken);
            return [.. groups.SelectMany(group => group.BackfillTargets)];
        }
        catch (Exception e) when (e is CephException or TimeoutException)
        {
            // The manager is failing over, and nothing is suspended without its consent.
            return [];
        }
    }

    /// <returns>Why it has to wait, or null.</returns>
    private async Task<string?> SuspendAsync(OsdEntry osd, OsdFault fault, CancellationToken cancellationToken)
    {
        var cause = OsdPolicy.Describe(osd, fault).Message;
        var waiting = await WhyKeepAsync(osd, cancellationToken)
            ?? await _gate.RunAsync(osd.Host ?? "", cause, isAutomatic: true, MarkDownAsync, cancellationToken);
        return waiting is null ? null : $"Waiting to suspend {osd.Name}: {waiting}";

        async Task MarkDownAsync(CancellationToken token)
        {
            if (await WhyKeepAsync(osd, token) is null)
            {
                // The record comes first, so that no flag is left without one.
                var suspension = Suspension.Begin(osd, fault, time.GetUtcNow());
                await ceph.RunAsync(suspension.Store(), token);
                await ceph.RunAsync(Suspension.SetFlag(osd.Id, isSet: true), token);
                await ceph.RunAsync(new("osd down") { ["ids"] = CephCommand.List($"{osd.Id}") }, token);
                logger.LogWarning("Suspended an OSD for {Minutes} min: {Cause}", suspension.Minutes, cause);
                _isBusy = true;
            }
        }
    }

    private async Task<string?> WhyKeepAsync(OsdEntry osd, CancellationToken cancellationToken)
    {
        try
        {
            await ceph.RunAsync(new("osd ok-to-stop") { ["ids"] = CephCommand.List($"{osd.Id}") }, cancellationToken);
        }
        catch (CephException e)
        {
            return e.Message;
        }

        // That answer rests on statistics, which lag the maps.
        var maps = await CephMaps.ReadAsync(ceph, cancellationToken);
        var view = new OsdView(maps.Osds, await ReadNodesAsync(cancellationToken), []) { Layout = maps.Layout };
        return OsdPolicy.IsNeeded(osd, view)
            ? "another node's disk is down"
            : StorageNode.CordonAmong(view.SiblingsOf(osd).Select(view.NodeOf));
    }
}
