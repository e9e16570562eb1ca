using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Api;

/// <summary>What the scheduler reads of the kinds of which there are many and which it does not write as a whole.</summary>
internal static class SchedulerProjections
{
    private const string Metadata =
        "name generateName namespace uid resourceVersion generation creationTimestamp deletionTimestamp labels ownerReferences finalizers "
        + "annotations{" + SurgePod.TargetsAnnotation + "}";

    private static readonly Projection s_selector = Projection.Parse($"metadata{{{Metadata}}} spec{{selector}}");

    public static IReadOnlyDictionary<Type, Projection> All { get; } = new Dictionary<Type, Projection>
    {
        [typeof(Pod)] = Projection.Parse($$$"""
            metadata{ {{{Metadata}}} }
            spec{
              nodeName schedulerName priority preemptionPolicy schedulingGates tolerations nodeSelector affinity topologySpreadConstraints overhead resources
              resourceClaims
              containers[]{name image ports resources restartPolicy}
              initContainers[]{name image ports resources restartPolicy}
              volumes[]{name persistentVolumeClaim ephemeral{} image{reference} }
            }
            status{
              phase startTime nominatedNodeName conditions allocatedResources resources resourceClaimStatuses extendedResourceClaimStatus
              containerStatuses[]{name allocatedResources resources}
              initContainerStatuses[]{name allocatedResources resources}
            }
            """).Then<Pod>(NodeMatters.Drop),
        [typeof(Node)] = Projection.Parse($$$"""
            metadata{ {{{Metadata}}} }
            spec{unschedulable taints}
            status{allocatable images}
            """),
        [typeof(Service)] = s_selector,
        [typeof(ReplicaSet)] = s_selector,
        [typeof(StatefulSet)] = s_selector,
        [typeof(ReplicationController)] = s_selector,
    };
}
