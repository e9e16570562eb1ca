using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds a pod's application, and why the pod does not serve.</summary>
internal sealed class PodDiagnosis(InformerFactory informers)
{
    private readonly IIndexer<Node> _nodes = informers.For<Node>().Indexer;
    private readonly IIndexer<ReplicaSet> _replicaSets = informers.For<ReplicaSet>().Indexer;
    private readonly IIndexer<PersistentVolumeClaim> _claims = informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<StorageClass> _classes = informers.For<StorageClass>().Indexer;

    public Subject ApplicationOf(Pod pod)
    {
        var deployment = OwnerReferences.OwnerOf(pod, _replicaSets) is { } set
            ? OwnerReferences.ControllerOf(set)
            : null;
        return (deployment ?? OwnerReferences.ControllerOf(pod)) is { Kind: not "Node" } owner
            ? Subject.OfReference(owner.Kind, pod.Metadata.Namespace, owner.Name)
            : Subject.Of(pod);
    }

    /// <summary>The failure of the pod's node, if that can explain a failure of the pod.</summary>
    public Cause? NodeFailureOf(Pod pod)
    {
        var cause = NodeDiagnosis.FailureOf(_nodes.Get(null, pod.Spec?.NodeName ?? ""));
        var isRelated = cause?.Reason switch
        {
            NodeProblems.Volume => NamesVolumeOf(pod, cause),
            NodeProblems.Storage => VolumeClaims.NamesOf(pod).Any(),
            _ => true,
        };
        return isRelated ? cause : null;
    }

    /// <summary>Whether a claim lacks a volume for another reason than that no pod has needed it yet.</summary>
    public bool LacksVolume(PersistentVolumeClaim claim)
    {
        var waitsForPod =
            VolumeClaims.BindsLate(_classes.Get(null, claim.Spec?.StorageClassName ?? ""))
            && string.IsNullOrEmpty(claim.Spec?.VolumeName)
            && claim.Metadata.Annotations?.ContainsKey(VolumeClaims.SelectedNode) != true;
        return claim.Status?.Phase != "Bound" && !waitsForPod;
    }

    public Cause CauseOf(Pod pod)
    {
        var name = $"pod {pod.Metadata.Name}";
        if (NodeFailureOf(pod) is { } failure)
        {
            return failure;
        }

        if (pod.Metadata.DeletionTimestamp is not null)
        {
            var held = pod.Metadata.Finalizers is [var finalizer, ..] ? $", held by the finalizer {finalizer}" : "";
            return new(Cause.Terminating, $"{name} is still terminating{held}");
        }

        var unbound = VolumeClaims
            .NamesOf(pod)
            .FirstOrDefault(claim => _claims.Get(pod.Metadata.Namespace, claim) is not { } found || LacksVolume(found));
        if (unbound is not null)
        {
            return new(Cause.VolumePending, $"{name} needs claim {unbound}, which is missing or has no volume");
        }

        if (string.IsNullOrEmpty(pod.Spec?.NodeName))
        {
            var reason = pod.Condition("PodScheduled")?.Message ?? "no scheduler has placed it";
            return new(Cause.Unschedulable, $"{name} has no node: {Cause.Truncate(reason)}");
        }

        name += $" on {pod.Spec.NodeName}";
        var initContainers = pod.Status?.InitContainerStatuses ?? [];
        var containers = initContainers.Concat(pod.Status?.ContainerStatuses ?? []);
        if (
            containers.Select(container => FailureOf(container, name)).FirstOrDefault(cause => cause is not null) is
            { } failed
        )
        {
            return failed with { Pod = pod };
        }

        var claims = string.Join(", ", VolumeClaims.NamesOf(pod));
        var listed = claims.Length > 0 ? $" ({claims})" : "";
        return pod.Status?.Phase switch
        {
            PodPhase.Running => new(Cause.NotReady, $"{name} runs but is not ready"),
            _ when initContainers.Exists(container => container.State?.Waiting is null) => new(
                Cause.Initializing,
                $"{name} waits for its init containers"
            )
            {
                Pod = pod,
            },
            _ => new(Cause.Starting, $"{name} waits for its image, network or volumes{listed}") { Pod = pod },
        };
    }

    private static Cause? FailureOf(ContainerStatus container, string pod)
    {
        var name = $"container {container.Name} of {pod}";
        var waiting = container.State?.Waiting?.Reason;
        if (waiting == "CrashLoopBackOff" || container.State?.Terminated is { ExitCode: not 0 })
        {
            var exit = container.State?.Terminated ?? container.LastState?.Terminated;
            var detail = container.LastState?.Terminated?.Reason == "OOMKilled" ? " (out of memory)" : "";
            return new(Cause.CrashLoop, $"{name} exits with code {exit?.ExitCode}{detail}");
        }

        return waiting switch
        {
            null or "ContainerCreating" or "PodInitializing" => null,
            "ErrImagePull" or "ImagePullBackOff" => new("ImagePull", $"the image for {name} cannot be pulled"),
            _ => new("CannotStart", $"{name} cannot start ({waiting})"),
        };
    }

    /// <summary>The kubelet names a volume by its PersistentVolume, its host path or, if it is inline, its pod.</summary>
    private bool NamesVolumeOf(Pod pod, Cause cause)
    {
        var space = pod.Metadata.Namespace;
        var persistent = VolumeClaims.NamesOf(pod).Select(claim => _claims.Get(space, claim)?.Spec?.VolumeName);
        var hostPaths = (pod.Spec?.Volumes ?? []).Select(volume => volume.HostPath?.Path);
        return persistent.Concat(hostPaths).OfType<string>().Any(cause.Mentions)
            || cause.Message.Contains($" {space}/{pod.Metadata.Name}/", StringComparison.Ordinal);
    }
}
