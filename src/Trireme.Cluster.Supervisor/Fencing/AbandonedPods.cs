using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>Kills the pods that fail over with their replicated volumes while this node's kubelet does not work.</summary>
/// <remarks>The controller manager relies on this for a silent node whose supervisor reports a component problem.</remarks>
/// <param name="node">This node.</param>
/// <param name="client">Has the node's credentials.</param>
/// <param name="tryKill">Kills the pod with a UID. True once it has no process.</param>
/// <param name="events">Receives each kill.</param>
/// <param name="logger">Receives failed requests.</param>
internal sealed class AbandonedPods(
    string node,
    IApiClient client,
    Func<string, bool> tryKill,
    IEventRecorder events,
    ILogger logger
)
{
    private readonly HashSet<string> _examined = [];

    // A pod can be evicted and removed between two steps.
    private readonly List<Pod> _movable = [];
    private string? _lastError;

    /// <summary>To be called every second. It sends nothing while the components work.</summary>
    public async Task StepAsync(bool hasComponentProblem, CancellationToken cancellationToken)
    {
        if (!hasComponentProblem)
        {
            _examined.Clear();
            _movable.Clear();
            return;
        }

        try
        {
            await KillEvictedAsync(cancellationToken);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            if (error.Message != _lastError)
            {
                logger.LogWarning("Failed to look for pods that have failed over: {Error}", error.Message);
            }

            _lastError = error.Message;
        }
    }

    private async Task KillEvictedAsync(CancellationToken cancellationToken)
    {
        var onNode = new ListOptions { FieldSelector = $"spec.nodeName={node}" };
        var pods = (await client.Confirmed().ListAsync<Pod>(null, onNode, cancellationToken)).Items;
        foreach (var pod in pods.Where(pod => !pod.IsTerminal() && !_examined.Contains(pod.Metadata.Uid!)))
        {
            _movable.AddRange(await MovesWithVolumesAsync(pod, cancellationToken) ? [pod] : []);
            _examined.Add(pod.Metadata.Uid!);
        }

        var staying = pods.Where(pod => pod.Metadata.DeletionTimestamp is null)
            .Select(pod => pod.Metadata.Uid)
            .ToHashSet();
        var evicted = _movable.FindAll(pod => !staying.Contains(pod.Metadata.Uid));
        if (evicted.Count == 0)
        {
            return;
        }

        // While the kubelet is heard, it stops them itself, with their grace period.
        var isSilent =
            (await client.Confirmed().GetAsync<Node>(null, node, cancellationToken)).Readiness() == "Unknown";

        // Nodes may list namespaces, but not get one.
        var holder = new ListOptions { FieldSelector = $"metadata.name={FailoverSwitches.NamespaceName}" };
        var settings = (await client.ListAsync<Namespace>(null, holder, cancellationToken)).Items.FirstOrDefault();
        if (!isSilent || !FailoverSwitch.VolumeFailover.IsOn(settings?.Metadata))
        {
            _movable.RemoveAll(known => !pods.Any(pod => pod.Metadata.Uid == known.Metadata.Uid));
            return;
        }

        foreach (var pod in evicted.Where(pod => tryKill(pod.Metadata.Uid!)))
        {
            _movable.Remove(pod);
            events.Event(
                pod,
                "Warning",
                "StoppedForFailover",
                $"Node {node} killed the pod, because its kubelet does not work"
            );
        }
    }

    private async Task<bool> MovesWithVolumesAsync(Pod pod, CancellationToken cancellationToken)
    {
        List<PersistentVolume> volumes = [];
        foreach (var name in VolumeClaims.NamesOf(pod))
        {
            var claim = await client.FindAsync<PersistentVolumeClaim>(pod.Metadata.Namespace, name, cancellationToken);
            if (
                claim?.Spec?.VolumeName is { Length: > 0 } bound
                && await client.FindAsync<PersistentVolume>(null, bound, cancellationToken) is { } volume
            )
            {
                volumes.Add(volume);
            }
        }

        return ClaimTraits.Of(pod, volumes, attaches: _ => true).AllReplicated;
    }
}
