using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Primitives;
using Trireme.Scheduler.Framework;
using ConditionStatus = Trireme.Api.Models.Core.V1.ConditionStatus;

namespace Trireme.Scheduler.Api;

/// <summary>Writes what the scheduler decided to the API.</summary>
internal sealed class ApiPodWriter(IApiClient client, IEventRecorder events, string schedulerName, TimeProvider time, ILogger logger)
    : IPodWriter
{
    // A server that fails again and again with this pod is no reason to wait for ever.
    private const int MaxServerErrors = 5;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(1);

    public async Task BindAsync(Pod pod, string nodeName, CancellationToken cancellationToken)
    {
        var binding = new Binding
        {
            Metadata = new ObjectMeta { Namespace = pod.Metadata.Namespace, Name = pod.Metadata.Name, Uid = pod.Metadata.Uid },
            Target = new ObjectReference { Kind = "Node", Name = nodeName },
        };
        var (tries, errors) = (0, 0);
        var wasBoundByOther = false;
        Failpoints.Reach(Moment.BeforeBind, pod.Metadata.Namespace);
        while (!await TryBindAsync())
        {
            await Task.Delay(Backoff.Exponential(s_firstPause, s_longestPause, tries++), time, cancellationToken);
        }

        if (wasBoundByOther)
        {
            return;
        }

        Failpoints.Reach(Moment.AfterBind, pod.Metadata.Namespace);
        events.Event(pod, "Normal", "Scheduled", $"Successfully assigned {pod.Metadata.Namespace}/{pod.Metadata.Name} to {nodeName}");
        if (logger.IsEnabled(LogLevel.Debug))
        {
            logger.LogDebug("Pod {Namespace}/{Name} was bound to node {Node}", pod.Metadata.Namespace, pod.Metadata.Name, nodeName);
        }

        // False when it is open whether the pod was bound. Taking that for a no would give the room of a bound pod away: ask again until there is an answer.
        async Task<bool> TryBindAsync()
        {
            try
            {
                await client.CreateSubresourceAsync<Binding, Status>(
                    Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name!, "binding", binding, cancellationToken);
                return true;
            }
            catch (ApiUnavailableException)
            {
                return false;
            }
            catch (ApiException exception) when (exception.IsConflict && exception.Message.EndsWith($"is already assigned to node \"{nodeName}\"", StringComparison.Ordinal))
            {
                // The UID is in the request, so it is the same pod. Unless a response was lost, the previous leader bound it.
                wasBoundByOther = tries == 0;
                return true;
            }
            catch (ApiException exception) when ((int)exception.Code >= 500 && ++errors < MaxServerErrors)
            {
                return false;
            }
        }
    }

    public async Task PatchStatusAsync(Pod pod, PodCondition condition, string? nominatedNodeName, CancellationToken cancellationToken)
    {
        var current = pod.Status?.Conditions?.Find(c => c.Type == condition.Type);
        var same = current is not null
            && current.Status == condition.Status && current.Reason == condition.Reason && current.Message == condition.Message;
        if (same && (nominatedNodeName is null || nominatedNodeName == (pod.Status?.NominatedNodeName ?? "")))
        {
            return;
        }

        condition.LastTransitionTime = current is not null && current.Status == condition.Status ? current.LastTransitionTime : time.GetUtcNow();
        await client.PatchStatusAsync(new PodStatusPatch(pod, condition) { NominatedNodeName = nominatedNodeName }, cancellationToken);
    }

    public Task ClearNominationAsync(Pod pod, CancellationToken cancellationToken) =>
        client.PatchStatusAsync(new PodStatusPatch(pod, null) { NominatedNodeName = "" }, cancellationToken);

    public async Task PreemptAsync(Pod victim, Pod preemptor, CancellationToken cancellationToken)
    {
        try
        {
            var condition = new PodCondition
            {
                Type = PodConditionType.DisruptionTarget,
                Status = ConditionStatus.True,
                Reason = IPodWriter.PreemptionReason,
                Message = $"{schedulerName}: preempting to accommodate a higher priority pod",
                LastTransitionTime = time.GetUtcNow(),
                ObservedGeneration = victim.Metadata.Generation,
            };
            await client.PatchStatusAsync(new PodStatusPatch(victim, condition), cancellationToken);
            await client.DeleteAsync<Pod>(
                victim.Metadata.Namespace, victim.Metadata.Name!, new DeleteRequest(PreconditionUid: victim.Metadata.Uid), cancellationToken);
            logger.LogInformation(
                "Pod {Namespace}/{Name} was evicted in favor of pod {PreemptorNamespace}/{Preemptor}",
                victim.Metadata.Namespace,
                victim.Metadata.Name,
                preemptor.Metadata.Namespace,
                preemptor.Metadata.Name);
        }
        catch (ApiException exception) when (exception.IsNotFound || exception.IsConflict)
        {
            // Gone already, or another pod has its name by now: the room is free either way.
        }
    }

    public async Task KeepVolumeAsync(PersistentVolume volume, PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        if (volume.Spec?.ClaimRef is { Uid.Length: > 0 })
        {
            // Kept for this claim already: nothing else is chosen. Written by us, in an attempt that got no further.
            return;
        }

        await client.UpdateAsync(VolumeClaims.Keep(volume, claim), cancellationToken);
    }

    public async Task<PersistentVolumeClaim> SelectNodeAsync(PersistentVolumeClaim claim, string nodeName, CancellationToken cancellationToken)
    {
        if (claim.Metadata.Annotations?.GetValueOrDefault(VolumeClaims.SelectedNode) == nodeName)
        {
            return claim;
        }

        var changed = claim.Clone();
        (changed.Metadata.Annotations ??= [])[VolumeClaims.SelectedNode] = nodeName;
        return await client.UpdateAsync(changed, cancellationToken);
    }

    public void Record(Pod pod, bool warning, string reason, string action, string message) =>
        events.Event(pod, warning ? "Warning" : "Normal", reason, message);
}
