using Trireme.Audit.Reading;

namespace Trireme.Audit.Model;

/// <summary>Whether a machine or zone can be lost now. <c>status</c>, <c>check</c> and the page all answer from this.</summary>
/// <param name="Kind"><c>machine</c> or <c>zone</c>.</param>
/// <param name="Name">Which one.</param>
/// <param name="CanBeLost">Null if nothing speaks against it, but a part of the cluster is not visible.</param>
/// <param name="Reasons">Why it cannot be lost, why that is unknown, or on what condition it can.</param>
/// <param name="StayDown">The workloads that would stay down, or without most of their pods. They do not change the answer.</param>
public sealed record Tolerance(
    string Kind,
    string Name,
    bool? CanBeLost,
    IReadOnlyList<string> Reasons,
    IReadOnlyList<string> StayDown
)
{
    /// <summary>Of every machine and zone.</summary>
    public static IReadOnlyList<Tolerance> Of(Inventory inventory) => Of(new ClusterModel(inventory));

    /// <summary>Lines for everything but a plain yes. Zones come first.</summary>
    public static IEnumerable<string> Describe(IReadOnlyList<Tolerance> tolerances)
    {
        var lines =
            from tolerance in tolerances.OrderBy(tolerance => tolerance.Kind != "zone")
            where tolerance.Reasons.Count > 0
            group $"{tolerance.Kind} {tolerance.Name}" by (
                tolerance.CanBeLost,
                Why: string.Join("; ", tolerance.Reasons)
            ) into alike
            select alike.Key.CanBeLost switch
            {
                false => $"Cannot lose {alike.Listed()}: {alike.Key.Why}",
                true => $"Can lose {alike.Listed()} {alike.Key.Why}",
                null => $"Cannot tell whether {alike.Listed()} can be lost: {alike.Key.Why}",
            };
        var stayDown = tolerances
            .Where(tolerance => tolerance.CanBeLost != false)
            .SelectMany(found => found.StayDown)
            .Listed();
        return stayDown.Length > 0 ? lines.Append($"One lost machine or zone would keep down: {stayDown}") : lines;
    }

    internal static IReadOnlyList<Tolerance> Of(ClusterModel cluster)
    {
        var unknowns = UnknownsOf(cluster).ToList();
        if (cluster.ControlPlane.IsSingleProcess)
        {
            unknowns.Add("the control plane is a single process, on an unknown machine");
        }

        return
        [
            .. cluster
                .Losses.Where(loss => loss.Domain.Kind is "machine" or "zone")
                .OrderBy(loss => loss.Domain.ToString(), StringComparer.Ordinal)
                .Select(loss => Of(loss, cluster, unknowns)),
        ];
    }

    /// <summary>What all applications would notice, and pods that would find no room.</summary>
    internal static IEnumerable<string> ObstaclesTo(Loss loss, ClusterModel cluster)
    {
        var isReadOnly = cluster.ControlPlane is { Voters.Count: > 0, Margin: < 0 } || cluster.Inventory.IsReadOnly;

        // Who asks, and through which server, must not change the answer.
        var clients = loss
            .Entrances.SelectMany(entrance => entrance.Users)
            .Except([ControlPlane.OwnKubeconfig])
            .Listed();
        string?[] obstacles =
        [
            isReadOnly ? "writes already fail, so no pod would be replaced" : null,
            loss.StopsStore && !isReadOnly ? "etcd would lose quorum" : null,
            loss.StopsApi ? "no API server would be left" : null,
            loss.VirtualAddresses.Count > 0 ? $"no machine would hold {loss.VirtualAddresses.Listed()}" : null,
            loss.StopsDns ? "cluster DNS would stop" : null,
            clients.Length > 0 ? $"{clients} would lose access to the API" : null,
            loss.Backends.Count > 0 ? $"would fail: {loss.Backends.Select(backend => backend.Duty).Listed()}" : null,
            loss.StorageImpact,
            loss.WithoutRoom.Count > 0 ? $"no room would be left for pods of {loss.WithoutRoom.Listed()}" : null,
        ];
        return obstacles.OfType<string>();
    }

    /// <summary>The parts on which a simulated loss finds no impact only because they are not visible.</summary>
    internal static IEnumerable<string> UnknownsOf(ClusterModel cluster)
    {
        var plane = cluster.ControlPlane;
        if (plane.Voters.Count == 0 && !plane.IsSingleProcess)
        {
            yield return "etcd status unavailable";
        }

        if (plane.ApiServers.Count == 0 && !plane.IsSingleProcess)
        {
            yield return "no API server found on any node";
        }

        if (cluster.Storage.Report is { Error: not null } storage)
        {
            yield return $"replicated storage {storage.Summary}";
        }

        var unread = AuditedKind.All.Where(kind => !cluster.Inventory.Complete.Contains(kind.Type)).ToList();
        if (unread.Count > 0)
        {
            yield return $"cannot list {unread.Select(kind => kind.Resource.Plural).Listed()}";
        }
    }

    private static Tolerance Of(Loss loss, ClusterModel cluster, List<string> unknowns)
    {
        var workloads = loss.Stuck.Keys.Union(loss.Waits.Keys).Union(loss.MostlyStranded);
        string[] stayDown = [.. workloads.Select(workload => workload.ToString()).Order(StringComparer.Ordinal)];
        var (kind, name) = (loss.Domain.Kind, loss.Domain.Name);
        return (Obstacles: ObstaclesTo(loss, cluster).ToList(), unknowns) switch
        {
            ({ Count: > 0 } obstacles, _) => new(kind, name, false, obstacles, stayDown),
            (_, { Count: > 0 }) => new(kind, name, null, unknowns, stayDown),
            _ => new(kind, name, true, [.. ConditionsOf(loss, cluster.ControlPlane)], stayDown),
        };
    }

    // A witness has no Node, and so no known zone.
    private static IEnumerable<string> ConditionsOf(Loss loss, ControlPlane plane)
    {
        var unplaced = plane.Voters.Where(voter => voter.IsHealthy && plane.NodeAt(voter.Machine) is null).ToList();
        if (!loss.Domain.IsMachine && loss.VotersLost > 0 && loss.VotersLost + unplaced.Count > plane.Margin)
        {
            yield return $"only if {unplaced.Select(voter => voter.Machine).Listed()} is somewhere else";
        }
    }
}
