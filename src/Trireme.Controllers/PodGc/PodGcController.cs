using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.PodGc;

/// <summary>Removes pods that nobody else can: ended ones beyond a number, those of nodes that are gone, and those that can never be told to end.</summary>
internal sealed class PodGcController : Controller
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(20);

    // A node may be registering anew at this moment.
    private static readonly TimeSpan s_quarantine = TimeSpan.FromSeconds(40);

    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<Node> _nodes;
    private readonly VolumeFailover _volumeFailover;
    private readonly Dictionary<string, long> _missing = new(StringComparer.Ordinal);

    public PodGcController(ControllerContext context)
        : base("pod-garbage-collector-controller", context, 1)
    {
        _pods = context.Informers.For<Pod>();
        _nodes = context.Informers.For<Node>();
        _volumeFailover = new VolumeFailover(context, context.Shared<NodeDisruption>());
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (_, now) => OnPod(now)));
    }

    /// <summary>Removes a terminating pod of a lost or broken node once its replicated volumes are fenced.</summary>
    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_pods.Indexer.Get(key.Namespace, key.Name) is not { } pod || !AwaitsKubelet(pod)
            || _volumeFailover.VolumesOf(pod).Count == 0)
        {
            return ReconcileResult.Done;
        }

        if (await _volumeFailover.IsFencedAsync(pod, cancellationToken))
        {
            var condition = NodeIsGone();
            condition.Message = "PodGC: node has failed and the pod's volumes are fenced";
            await MarkFailedAsync(pod, condition, cancellationToken);
            await DeleteAsync(pod, $"its volumes are fenced on node {pod.Spec!.NodeName}", cancellationToken);
        }

        return ReconcileResult.After(VolumeFailover.RecheckInterval);
    }

    protected override void OnTermStarted() => _missing.Clear();

    protected override Task RunBackgroundAsync(CancellationToken cancellationToken) => EveryAsync(s_period, CollectAsync, cancellationToken);

    /// <summary>One look at all pods.</summary>
    internal async Task CollectAsync(CancellationToken cancellationToken)
    {
        var pods = _pods.Indexer.List();
        await Batches.ForEachAsync(TooManyEnded(pods), pod => TryAsync(pod, () => DeleteAsync(pod, "too many terminated pods", cancellationToken)));
        await Batches.ForEachAsync(pods.Where(IsLeftByShutdown), pod => TryAsync(pod, () => DeleteAsync(pod, "its node shut down", cancellationToken)));
        var gone = await GoneNodesAsync(pods, cancellationToken);
        await Batches.ForEachAsync(
            pods.Where(p => p.Metadata.DeletionTimestamp is not null || gone.Contains(p.Spec?.NodeName ?? "")), pod => TryAsync(pod, () => CollectAsync(pod, gone, cancellationToken)));
    }

    // A ReplicaSet replaces such a pod but never deletes it, so each reboot would leave more of them listed as failed.
    // Jobs count theirs, and the other controllers delete them.
    private static bool IsLeftByShutdown(Pod pod) =>
        pod is { Status.Reason: "Terminated" or "NodeShutdown", Metadata.DeletionTimestamp: null }
        && pod.IsTerminal()
        && pod.Metadata.OwnerReferences?.Find(owner => owner.Controller == true)?.Kind is "ReplicaSet" or "ReplicationController";

    private static bool AwaitsKubelet(Pod pod) =>
        pod is { Metadata.DeletionTimestamp: not null, Spec.NodeName.Length: > 0 }
        && !(pod.IsTerminal() && pod.Metadata.DeletionGracePeriodSeconds == 0);

    private void OnPod(Pod pod)
    {
        if (AwaitsKubelet(pod) && VolumeClaims.NamesOf(pod).Any())
        {
            Enqueue(pod);
        }
    }

    private async Task CollectAsync(Pod pod, HashSet<string> gone, CancellationToken cancellationToken)
    {
        var node = pod.Spec?.NodeName ?? "";
        if (gone.Contains(node))
        {
            await MarkFailedAsync(pod, NodeIsGone(), cancellationToken);
            await DeleteAsync(pod, $"node {node} no longer exists", cancellationToken);
        }
        else if (pod.Metadata.DeletionTimestamp is not null && node.Length == 0)
        {
            // Only a finalizer holds it: who put it there waits for an end that no kubelet will report.
            await MarkFailedAsync(pod, null, cancellationToken);
            await DeleteAsync(pod, "it is terminating and was never scheduled", cancellationToken);
        }
        else if (pod.Metadata.DeletionTimestamp is not null && IsOutOfService(node))
        {
            await MarkFailedAsync(pod, NodeIsGone(), cancellationToken);
            await DeleteAsync(pod, $"node {node} is out of service", cancellationToken);
        }
    }

    /// <summary>One pod that cannot be removed must not save those behind it.</summary>
    private async Task TryAsync(Pod pod, Func<Task> action)
    {
        try
        {
            await action();
        }
        catch (ApiException e)
        {
            Logger.LogWarning("Failed to delete pod {Pod}: {Reason}", NamespacedName.Of(pod), e.Message);
        }
    }

    private IEnumerable<Pod> TooManyEnded(IReadOnlyCollection<Pod> pods)
    {
        var threshold = Context.Options.TerminatedPodGcThreshold;
        if (threshold <= 0)
        {
            return [];
        }

        var ended = pods.Where(p => p.IsTerminal()).ToList();
        return ended.OrderBy(p => p.Metadata.CreationTimestamp).Take(Math.Max(0, ended.Count - threshold));
    }

    private async Task<HashSet<string>> GoneNodesAsync(IReadOnlyCollection<Pod> pods, CancellationToken cancellationToken)
    {
        var named = pods.Select(p => p.Spec?.NodeName ?? "").Where(n => n.Length > 0 && _nodes.Indexer.Get(null, n) is null).ToHashSet(StringComparer.Ordinal);
        foreach (var back in _missing.Keys.Where(n => !named.Contains(n)).ToList())
        {
            _missing.Remove(back);
        }

        var gone = new HashSet<string>(StringComparer.Ordinal);
        foreach (var node in named)
        {
            if (_missing.TryAdd(node, Time.GetTimestamp()) || Time.GetElapsedTime(_missing[node]) < s_quarantine)
            {
                continue;
            }

            // The cache may be behind; the API has the last word.
            if (await Client.Confirmed().FindAsync<Node>(null, node, cancellationToken) is null)
            {
                gone.Add(node);
            }
        }

        return gone;
    }

    private bool IsOutOfService(string node) =>
        _nodes.Indexer.Get(null, node) is { } found
        && !found.IsReady()
        && found.Spec?.Taints?.Exists(t => t.Key == WellKnownTaints.OutOfService) == true;

    private PodCondition NodeIsGone() => new()
    {
        Type = PodConditionType.DisruptionTarget,
        Status = "True",
        Reason = "DeletionByPodGC",
        Message = "PodGC: node no longer exists",
        LastTransitionTime = Time.GetUtcNow(),
    };

    /// <summary>A pod that was running must not look as if it still did, should its deletion be held up by a finalizer.</summary>
    private async Task MarkFailedAsync(Pod pod, PodCondition? condition, CancellationToken cancellationToken)
    {
        if (pod.IsTerminal())
        {
            return;
        }

        try
        {
            await Client.PatchStatusAsync(new PodStatusPatch(pod, condition) { ThisVersionOnly = true, Phase = PodPhase.Failed }, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound || e.IsConflict)
        {
            Logger.LogDebug("{Pod}: {Reason}", NamespacedName.Of(pod), e.Message);
        }
    }

    private async Task DeleteAsync(Pod pod, string why, CancellationToken cancellationToken)
    {
        Logger.LogInformation("Removing pod {Pod}: {Why}", NamespacedName.Of(pod), why);
        try
        {
            await Client.DeleteAsync<Pod>(
                pod.Metadata.Namespace, pod.Metadata.Name!, new DeleteRequest(GracePeriodSeconds: 0, PreconditionUid: pod.Metadata.Uid), cancellationToken);
        }
        catch (ApiException e) when (e.IsConflict)
        {
            // Another pod of that name: the one that was meant is gone.
        }
    }
}
