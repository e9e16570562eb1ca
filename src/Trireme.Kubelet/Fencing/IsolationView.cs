using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Component.Reachability;

namespace Trireme.Kubelet.Fencing;

/// <summary>What <see cref="IsolatedPods"/> knows of its node. None of it needs the API.</summary>
internal sealed class IsolationView
{
    /// <summary>The number of replicated volumes that each pod has here, by UID.</summary>
    public required Func<IEnumerable<KeyValuePair<string, int>>> VolumeUsers { get; init; }

    public required Func<string, Pod?> FindPod { get; init; }

    /// <summary>Whether this process has had the API's list of pods, so that a missing pod is a deleted one.</summary>
    public required Func<bool> HasListedPods { get; init; }

    public required Func<string, ObjectMeta?> FindNamespace { get; init; }

    /// <summary>Whether a volume of the pod with a UID has failed or was fenced.</summary>
    public required Func<string, bool> HasLostVolume { get; init; }

    /// <summary>The time since the last renewal of the Lease that is known to have arrived was sent.</summary>
    public required Func<TimeSpan> Silence { get; init; }

    /// <summary>The verdicts of this node's failure detector.</summary>
    public required Func<IEnumerable<IPAddress>> UnreachableHosts { get; init; }

    public required Func<IReadOnlyList<IPAddress>> CephMonitors { get; init; }

    /// <summary>With two sides, this tells of the witness, which the failure detector does not probe.</summary>
    public Func<SideStanding> Standing { get; init; } = () => SideStanding.Connected;

    /// <summary>Whether a failed disk or container runtime keeps pods from being stopped in the usual way.</summary>
    public required Func<bool> CannotStopPods { get; init; }

    /// <summary>Whether the node is tainted for a problem for which the cluster grants no grace period.</summary>
    public static bool IsBroken(Node node) =>
        (NodeProblems.TaintOf(node)?.Value, node.IsReady()) is (NodeProblems.Disk, _) or (NodeProblems.Runtime, false);

    /// <summary>Whether the nodes that are out of reach could form Ceph's quorum, which fencing needs.</summary>
    public bool IsCutOffFromCeph()
    {
        var unreachable = UnreachableHosts().ToHashSet();
        var monitors = unreachable.Count == 0 ? [] : CephMonitors();
        return 2 * monitors.Count(unreachable.Contains) > monitors.Count || Standing() != SideStanding.Connected;
    }
}
