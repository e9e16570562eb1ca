using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Runtime;

/// <summary>What the controllers read of the kinds of which there are many and which they do not write as a whole.</summary>
internal static class ControllerProjections
{
    private const string Metadata =
        "name generateName namespace uid resourceVersion generation creationTimestamp deletionTimestamp deletionGracePeriodSeconds labels ownerReferences finalizers";

    private const string ContainerState = "{waiting{reason} running terminated{reason exitCode startedAt finishedAt}}";

    public static IReadOnlyDictionary<Type, Projection> All { get; } = new Dictionary<Type, Projection>
    {
        [typeof(Pod)] = Projection.Parse($$$$"""
            metadata{
              {{{{Metadata}}}}
              annotations{
                controller.kubernetes.io/pod-deletion-cost
                batch.kubernetes.io/job-completion-index batch.kubernetes.io/job-index-failure-count batch.kubernetes.io/job-index-ignored-failure-count
                {{{{SurgePod.ReplacesAnnotation}}}} {{{{DrainMark.Annotation}}}} {{{{FailoverAnnotations.Rebalance}}}} {{{{FailoverAnnotations.Failover}}}}
                {{{{EvictionAnnotations.Keys}}}} {{{{SurgePod.WaitedAnnotation}}}}
              }
            }
            spec{
              nodeName hostname subdomain hostNetwork nodeSelector affinity tolerations restartPolicy priority overhead schedulerName resourceClaims
              resources{requests}
              containers[]{name ports restartPolicy resources{requests}}
              initContainers[]{name ports restartPolicy resources{requests}}
              volumes[]{name persistentVolumeClaim{claimName} hostPath{path} ephemeral image{}}
            }
            status{
              phase reason nominatedNodeName podIP podIPs startTime conditions resourceClaimStatuses extendedResourceClaimStatus
              containerStatuses[]{name started restartCount state{{{{ContainerState}}}} lastState{{{{ContainerState}}}}}
              initContainerStatuses[]{name started restartCount state{{{{ContainerState}}}} lastState{{{{ContainerState}}}}}
            }
            """).Then<Pod>(DropOfPod),

        // No annotation is kept. They are named so that asking for one fails, and does not find none.
        [typeof(Lease)] = Projection.Parse($"metadata{{{Metadata} annotations{{}}}} spec"),
    };

    private static void DropOfPod(Pod pod)
    {
        // Notifications name the applications that use a failed host path.
        var hostPaths = pod.Spec?.Volumes?.FindAll(volume => volume.HostPath is not null);
        NodeMatters.Drop(pod);
        if (pod.Spec is { } spec && hostPaths is [_, ..])
        {
            spec.Volumes = [.. spec.Volumes ?? [], .. hostPaths];
        }

        if (pod.Status is { PodIPs: [var only] } && only.Ip == pod.Status.PodIP)
        {
            pod.Status.PodIPs = null; // podIP says it all
        }
    }
}
