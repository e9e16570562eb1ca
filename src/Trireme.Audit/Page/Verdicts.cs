using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;
using Trireme.Audit.Rules;

namespace Trireme.Audit.Page;

/// <summary>
/// States what a failure would cost. A good verdict needs evidence: a simulated loss also finds no impact on parts
/// that are not visible, and that is reported as unknown, with <see cref="Level.Info"/>.
/// </summary>
internal sealed class Verdicts(ClusterModel cluster)
{
    private ControlPlane Plane => cluster.ControlPlane;

    private bool HasLostQuorum => Plane is { Voters.Count: > 0, Margin: < 0 };

    private bool IsReadOnly => HasLostQuorum || cluster.Inventory.IsReadOnly;

    private List<string> Unknowns => field ??= [.. Tolerance.UnknownsOf(cluster)];

    public Verdict OfCluster()
    {
        if (IsReadOnly)
        {
            var cause = HasLostQuorum ? "etcd has no quorum" : "The API server cannot reach its datastore";
            return new(Level.Critical, $"{cause}: writes fail", ["pods keep running", "this is the last known state"]);
        }

        var losses = cluster.Losses.Where(l => l.Domain.IsMachine).ToList();
        var fatal = losses.Where(l => l.IsFatal).Select(l => l.Domain.Name).ToList();
        var stopsWorkloads = losses.Exists(l =>
            !l.Down.All(FailsOverWithData) || Tolerance.ObstaclesTo(l, cluster).Any()
        );
        string[] reasons = [.. Unknowns, .. Counts()];
        if (Plane.IsSingleProcess)
        {
            return new(Level.Warning, "The control plane is a single process with no failover", reasons);
        }

        if (cluster.Storage is { Report.State: StorageState.Unavailable, Users.Count: > 0 })
        {
            return new(Level.Critical, "Replicated volumes are blocked", reasons);
        }

        if (fatal.Count > 0)
        {
            var points = fatal.Count == 1 ? "point" : "points";
            return new(Level.Critical, $"Single {points} of failure: {fatal.Listed()}", reasons);
        }

        if (cluster.Nodes.Where(n => NodeProblems.Of(n).Count > 0).ToList() is { Count: > 0 } ill)
        {
            var level = NodeProblemRule.LevelOf(ill.SelectMany(NodeProblems.Of));
            return new(level, $"Problems on {ill.Select(n => n.Name).Listed()}", reasons);
        }

        return (IsUnknown: Unknowns.Count > 0, stopsWorkloads) switch
        {
            (true, true) => new(
                Level.Warning,
                "Fault tolerance is unknown; some workloads depend on one node",
                reasons
            ),
            (true, false) => new(Level.Info, "Fault tolerance is unknown", reasons),
            (false, true) => new(
                Level.Warning,
                "The control plane survives a node failure; some workloads do not",
                reasons
            ),
            (false, false) => new(
                null,
                "The cluster survives the loss of any one node",
                [.. reasons, $"traffic fails over in about {FailoverModel.Format(cluster.Failover.Traffic)}"]
            ),
        };
    }

    public Verdict Of(Loss loss)
    {
        var verdict = OfLoss(loss);
        var node = loss.Domain.IsMachine ? cluster.Find<Node>(null, loss.Domain.Name) : null;
        if (node is null || NodeProblems.Of(node) is not [var first, ..] problems)
        {
            return verdict;
        }

        string[] reasons = [.. problems.Select(problem => problem.ToString()), .. verdict.Reasons];
        var text = $"{first.Type} ({first.Reason})";
        return verdict.Level == Level.Critical
            ? new(Level.Critical, $"{verdict.Text}, {text}", reasons)
            : new(NodeProblemRule.LevelOf(problems), text, reasons);
    }

    private Verdict OfLoss(Loss loss)
    {
        var machines = loss.Domain.Machines;
        var nodes = machines.Select(name => cluster.Find<Node>(null, name)).OfType<Node>().ToList();
        var isDown = !nodes.Exists(n => n.IsUp) && loss.VotersLost == 0;
        var hasFailedMember = Plane.Members.Any(m => !m.IsHealthy && machines.Contains(m.Machine));
        return loss switch
        {
            _ when isDown => new(Level.Critical, "down", []),
            _ when IsReadOnly => new(Level.Critical, "no failover", ["pods cannot be rescheduled while writes fail"]),
            { IsFatal: true } => new(Level.Critical, "single point of failure", ImpactOf(loss)),
            { Down.Count: > 0 } when loss.Down.All(FailsOverWithData) => new(
                Level.Warning,
                $"loss interrupts {Workloads(loss.Down.Count)}",
                ImpactOf(loss)
            ),
            { Down.Count: > 0 } => new(Level.Warning, $"loss stops {Workloads(loss.Down.Count)}", ImpactOf(loss)),
            { StorageImpact: not null } => new(Level.Warning, "loss stops replicated storage", ImpactOf(loss)),
            { WithoutRoom.Count: > 0 } => new(Level.Warning, "loss leaves pods without room", ImpactOf(loss)),
            _ when hasFailedMember => new(Level.Warning, "etcd member down", []),
            _ when nodes.Exists(n => !n.IsUp) => new(Level.Warning, "node not ready", []),
            _ when Unknowns.Count > 0 => new(Level.Info, "impact of loss unknown", Unknowns),
            _ => new(null, "loss tolerated", []),
        };
    }

    public Verdict Of(Workload workload)
    {
        var nodes = workload.Serving.DistinctBy(p => p.Spec?.NodeName).Count();
        string[] reasons = cluster.Health.TroubleOf(workload) is { } trouble ? [trouble] : [];
        return nodes switch
        {
            0 when workload.Pods.Count == 0 && !cluster.Knows<Pod>() => new(
                Level.Info,
                "unknown",
                ["cannot list pods"]
            ),
            0 => new(Level.Critical, "down", reasons),
            1 when FailsOverWithData(workload) => new(
                Level.Warning,
                $"fails over with its data in about {FailoverModel.Format(cluster.RecoveryOf(workload)!.Value)}",
                reasons
            ),
            1 => new(Level.Warning, "depends on one node", reasons),
            _ when cluster.Holding(workload.Serving) is { } domain => new(
                Level.Warning,
                $"depends on {domain}",
                reasons
            ),
            _ when workload.Serving.Count < workload.Replicas => new(Level.Warning, "degraded", reasons),
            _ when !cluster.Knows<Node>() => new(Level.Info, "unknown", ["cannot list nodes"]),
            _ => new(null, "on several nodes", reasons),
        };
    }

    private bool FailsOverWithData(Workload workload) =>
        cluster.Storage.Report is { Error: null }
        && cluster.Storage.FailsOver(workload)
        && cluster.RecoveryOf(workload) is not null
        && !cluster.Losses.Any(l =>
            l.Domain.IsMachine && (l.Stuck.ContainsKey(workload) || l.Waits.ContainsKey(workload))
        );

    private static string Workloads(int count) => count == 1 ? "1 workload" : $"{count} workloads";

    private string[] ImpactOf(Loss loss)
    {
        var rescheduled = loss
            .Down.Except(loss.Stuck.Keys)
            .Except(loss.Waits.Keys)
            .GroupBy(workload => FailoverModel.Format(cluster.RecoveryOf(workload).GetValueOrDefault()));
        return
        [
            .. Tolerance.ObstaclesTo(loss, cluster),
            .. loss
                .Entrances.Where(e => e.Users.Contains(ControlPlane.OwnKubeconfig))
                .Select(_ => $"{ControlPlane.OwnKubeconfig} would lose access to the API"),
            .. rescheduled.Select(g => $"{g.Listed()} would be down for about {g.Key}"),
            .. loss.Stuck.GroupBy(s => s.Value, s => s.Key).Select(g => $"{g.Listed()} would stay down: {g.Key}"),
            .. loss.Waits.GroupBy(s => s.Value, s => s.Key).Select(g => $"{g.Listed()} would wait for {g.Key}"),
        ];
    }

    private IEnumerable<string> Counts()
    {
        if (Plane.Voters.Count > 0)
        {
            var healthy = Plane.Voters.Count(v => v.IsHealthy);
            yield return $"{healthy} of {Plane.Voters.Count} etcd members healthy, {Plane.Needed} needed";
        }

        if (cluster.Knows<Node>())
        {
            yield return $"{cluster.Nodes.Count(n => n.IsUp)} of {cluster.Nodes.Count} nodes ready";
        }

        if (cluster.Storage.Report is { Error: null } storage)
        {
            yield return $"replicated storage {storage.Summary}";
        }

        var down = cluster.Workloads.Count(w => w.Replicas > 0 && w.Serving.Count == 0);
        if (down > 0 && cluster.Knows<Pod>())
        {
            yield return $"{Workloads(down)} down";
        }
    }
}
