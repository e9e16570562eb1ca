using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>What may be done to the pods of a node; each includes those before it.</summary>
internal enum PodMeasures
{
    /// <summary>Leave them alone: the node is well, or nothing is known, or the fault lies elsewhere.</summary>
    None,

    /// <summary>Take them out of Services.</summary>
    MarkNotReady,

    /// <summary>Evict them, at the rate for zones that are in trouble as a whole.</summary>
    EvictSlowly,

    Evict,
}

/// <summary>What the node lifecycle controller tells the one that evicts: whether the silence of nodes means anything now.</summary>
/// <remarks>Nothing is done before the first verdicts of a term. Thread-safe.</remarks>
internal sealed class NodeDisruption
{
    /// <summary>In a cluster of at most so many nodes nothing is evicted from a disrupted zone, as upstream's large-cluster-size-threshold.</summary>
    private const int SmallCluster = 50;

    private volatile NodeVerdicts? _verdicts;
    private volatile HashSet<string> _broken = [];
    private volatile bool _hasJudge;
    private long _calmSince;

    /// <summary>Raised for a tainted node while its failure is confirmed.</summary>
    internal event Action<Node>? NodeFailed;

    /// <summary>The source of confirmed failures; null without a node lifecycle controller.</summary>
    internal NodeFailureMonitor? Failures { get; set; }

    /// <summary>When the last mass failure ended, as a timestamp; 0 when there was none in this term.</summary>
    private long CalmSince => Volatile.Read(ref _calmSince);

    internal static string ZoneOf(Node node)
    {
        var labels = node.Metadata.Labels ?? [];
        return $"{labels.GetValueOrDefault(WellKnownLabels.Region)}/{labels.GetValueOrDefault(WellKnownLabels.Zone)}";
    }

    /// <summary>From when a taint for a node's health counts, as a timestamp: from its first sight, unless the node is known to have been lost before.</summary>
    /// <remarks>While no node was well no time passed.</remarks>
    internal long CountsFrom(string node, long firstSeen) => Math.Max(Math.Min(firstSeen, _verdicts?.LostAt.GetValueOrDefault(node, firstSeen) ?? firstSeen), CalmSince);

    /// <summary>Somebody will judge: until then nothing is done. Without a judge every taint is taken for what it says.</summary>
    internal void AwaitJudge() => _hasJudge = true;

    internal void SetBroken(IEnumerable<string> nodes) => _broken = [.. nodes];

    /// <summary>Whether the node's problem has outlasted its time to repair itself, while most nodes are healthy.</summary>
    internal bool IsBroken(Node node) => _broken.Contains(node.Metadata.Name!) && ProblemResponse.ProblemOf(node) is not null;

    internal void AnnounceFailure(Node node) => NodeFailed?.Invoke(node);

    /// <summary>The confirmed failure of a node that is marked as unreachable, or null.</summary>
    internal NodeFailure? FailureOf(Node node) =>
        node.Readiness() == "Unknown" ? Failures?.FailureOf(node) : null;

    /// <summary>Takes in new verdicts; null at the end of a term.</summary>
    /// <returns>Whether a mass failure began or ended.</returns>
    internal bool Update(NodeVerdicts? verdicts, long now)
    {
        var before = _verdicts?.IsMassFailure == true;
        if (verdicts is null)
        {
            Volatile.Write(ref _calmSince, 0);
        }
        else if (before && !verdicts.IsMassFailure)
        {
            Volatile.Write(ref _calmSince, now);
        }

        _verdicts = verdicts;
        return before != (verdicts?.IsMassFailure == true);
    }

    /// <summary>What may be done to the pods of a node, by its conditions and by the last verdicts.</summary>
    internal PodMeasures MeasuresFor(Node node)
    {
        if (!_hasJudge || FailureOf(node) is not null)
        {
            return PodMeasures.Evict;
        }

        var ready = node.Readiness();
        if (_verdicts is not { IsMassFailure: false } verdicts || ready is not ("False" or "Unknown")
            || (ready == "Unknown" && !verdicts.Silent.Contains(node.Metadata.Name!)))
        {
            return PodMeasures.None;
        }

        return !verdicts.DisruptedZones.Contains(ZoneOf(node)) ? PodMeasures.Evict
            : verdicts.Nodes > SmallCluster ? PodMeasures.EvictSlowly
            : PodMeasures.MarkNotReady;
    }
}
