using System.Collections.Concurrent;
using System.Net;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Starts the replacement of a pod whose eviction a drain has asked for, and then evicts the pod.</summary>
/// <remarks>
/// The key is a ReplicaSet, whose pods move one at a time. All state is in each pod's <see cref="DrainMark"/>. If the
/// replacement is not ready in time, the pod is evicted as in Kubernetes, and the replacement stays to take over.
/// </remarks>
internal sealed class SurgeDrainController : Controller
{
    private static readonly TimeSpan s_moveInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_uncordonInterval = TimeSpan.FromSeconds(5);

    private readonly ClusterView _cluster;
    private readonly MoveWriter _writer;
    private readonly IEventRecorder _events;

    // Surge pods that the cache may not show yet.
    private readonly ConcurrentDictionary<NamespacedName, Pod> _created = new();
    private readonly ConcurrentDictionary<NamespacedName, ReplacementClock> _clocks = new();

    public SurgeDrainController(ControllerContext context)
        : base("surge-drain-controller", context, 2)
    {
        _cluster = new ClusterView(context.Informers);
        _events = context.EventRecorder(Name);
        _writer = new MoveWriter(Client, new PodControl(Client, _events, context.NewRandom()));
        context.Informers.For<Pod>().AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (_, pod) => OnPod(pod)));

        void OnPod(Pod pod)
        {
            if (DrainMark.Of(pod) is not null && OwnerReferences.ControllerOf(pod) is { Name: { } owner })
            {
                Queue.Add(new(pod.Metadata.Namespace!, owner));
            }
        }
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (
            _created.TryGetValue(key, out var created)
            && !_cluster.Contains(created)
            && await _writer.ReadAsync(created, cancellationToken) is not null
        )
        {
            return ReconcileResult.After(s_moveInterval);
        }

        _created.TryRemove(key, out _);
        if (_cluster.ReplicaSetOf(key) is not { } owner)
        {
            _clocks.TryRemove(key, out _);
            return ReconcileResult.Done;
        }

        var pods = _cluster.PodsOf(owner);
        var marked = pods.FindAll(pod =>
            pod.IsActive() && DrainMark.Of(pod) is not null && !ImagePrefetch.AppliesTo(pod)
        );
        var waiting = new List<Pod>();
        foreach (
            var pod in marked
                .Where(pod => !IsReplacement(pod))
                .OrderBy(pod => pod.Metadata.Name, StringComparer.Ordinal)
        )
        {
            waiting.AddRange(await AnswerAsync(pod, pods, cancellationToken) is { } accepted ? [accepted] : []);
        }

        foreach (var failed in pods.Where(HasFailed))
        {
            await _writer.DeleteAsync(failed, cancellationToken);
        }

        if (marked.Find(IsReplacement) is { } surge)
        {
            if (!_clocks.TryGetValue(key, out var clock) || clock.Uid != surge.Metadata.Uid)
            {
                _clocks[key] = clock = new ReplacementClock(surge.Metadata.Uid!, Time);
            }

            await ContinueAsync(surge, clock, waiting, cancellationToken);
            return ReconcileResult.After(s_moveInterval);
        }

        _clocks.TryRemove(key, out _);

        // The rebalancer gives up a move of its own first.
        if (waiting.Count > 0 && !pods.Exists(pod => pod.IsActive() && ClusterView.IsSurge(pod)))
        {
            await StartAsync(owner, waiting[0], cancellationToken);
        }

        return marked.Count == 0
            ? ReconcileResult.Done
            : ReconcileResult.After(waiting.Count > 0 ? s_moveInterval : s_uncordonInterval);
    }

    private static bool IsReplacement(Pod pod) => DrainMark.Of(pod)?.State == DrainState.Replacement;

    // It passes, and the replacement is needed then. A budget's refusal names its cause.
    private static bool IsStorageRefusal(ApiException refusal) =>
        refusal.Code == HttpStatusCode.TooManyRequests && refusal.Status.Details?.Causes is null or [];

    private static bool HasFailed(Pod pod) =>
        IsReplacement(pod) && pod.IsTerminal() && pod.Metadata.DeletionTimestamp is null;

    /// <returns>The pod as it is stored now, if it waits for a replacement.</returns>
    private async Task<Pod?> AnswerAsync(Pod pod, List<Pod> siblings, CancellationToken cancellationToken)
    {
        var state = DrainMark.Of(pod)!.State;
        if (_cluster.NodeOf(pod)?.Spec?.Unschedulable != true)
        {
            await _writer.MarkAsync(pod, null, cancellationToken);
            return null;
        }

        if (state == DrainState.Declined)
        {
            return null;
        }

        if (ObstaclesOf(pod, siblings).FirstOrDefault() is { } obstacle)
        {
            await DeclineAsync(pod, obstacle, cancellationToken);
            return null;
        }

        return state is DrainState.Accepted or DrainState.Replaced
            ? pod
            : await _writer.MarkAsync(pod, new(DrainState.Accepted, Time.GetUtcNow()), cancellationToken);
    }

    private IEnumerable<string> ObstaclesOf(Pod pod, List<Pod> siblings)
    {
        var isOn = FailoverSwitch.SurgeDrains.IsOn(_cluster.NamespaceOf(FailoverSwitches.NamespaceName));
        if (!isOn || Context.Options.IsAutomationPaused())
        {
            yield return "surge drains are disabled or paused";
        }

        var maySurge =
            _cluster.DeploymentOf(pod) is { } deployment
            && _cluster.NamespaceOf(pod.Metadata.Namespace!) is { } home
            && SurgePolicy.WhyNoSurge(deployment, home) is null;
        if (!maySurge)
        {
            yield return "its Deployment allows no extra pod";
        }

        if (!SurgePolicy.BudgetsCanAllow(_cluster.BudgetsOf(pod)))
        {
            yield return "its disruption budgets allow no eviction";
        }

        if (siblings.Exists(other => HasFailed(other) && SurgeReplicas.Replaces(other, pod)))
        {
            yield return "a node has rejected the new pod";
        }
    }

    private async Task StartAsync(ReplicaSet owner, Pod original, CancellationToken cancellationToken)
    {
        var mark = new DrainMark(DrainState.Replacement, Time.GetUtcNow());
        var surge = _writer.SurgeFor(owner, original, DrainMark.Annotation, mark.ToString());
        _created[NamespacedName.Of(owner)] = surge;
        try
        {
            await Client.CreateAsync(surge, cancellationToken);
            var message =
                $"Starting pod {surge.Metadata.Name} before {original.Metadata.Name} leaves node {original.Spec!.NodeName}";
            Report(original, "SurgeDrain", message);
        }
        catch (ApiException error)
            when (error.Code
                    is HttpStatusCode.Forbidden
                        or HttpStatusCode.BadRequest
                        or HttpStatusCode.UnprocessableEntity
            )
        {
            // A quota or policy refuses it. Any other failure is retried.
            await DeclineAsync(original, error.Message, cancellationToken);
        }
        catch (ApiException error)
            when (!error.IsConflict && mark.Since - DrainMark.Of(original)?.Since > ReplacementClock.Timeout)
        {
            await DeclineAsync(original, error.Message, cancellationToken);
        }
        catch (ApiException error) when (!error.IsConflict)
        {
            Report(
                original,
                "SurgeDrain",
                $"The replacement of pod {original.Metadata.Name} is not created yet: {error.Message}"
            );
            throw;
        }
    }

    private async Task ContinueAsync(
        Pod surge,
        ReplacementClock clock,
        List<Pod> waiting,
        CancellationToken cancellationToken
    )
    {
        if (_cluster.OriginalOf(surge) is not { } cached)
        {
            await _writer.FinishAsync(surge, cancellationToken);
            return;
        }

        var original = waiting.Find(pod => pod.Metadata.Uid == cached.Metadata.Uid);
        if (original is null || _cluster.DeploymentOf(surge) is not { } deployment)
        {
            await _writer.TryUndoAsync(surge, cached, cancellationToken);
        }
        else if (MoveProgress.Misfit(surge) is { } misfit)
        {
            await DeclineAsync(original, $"the new pod does not fit: {misfit.Message}", cancellationToken);
        }
        else
        {
            await HandOverAsync(
                surge,
                original,
                deployment,
                clock.IsOverdue(surge, original, deployment, _cluster.NodeOf(original)),
                cancellationToken
            );
        }
    }

    private async Task HandOverAsync(
        Pod surge,
        Pod original,
        Deployment deployment,
        bool isOverdue,
        CancellationToken cancellationToken
    )
    {
        var now = Time.GetUtcNow();
        var isAvailable = MoveProgress.IsAvailable(surge, deployment, now);
        var state = isAvailable || isOverdue ? DrainState.Replaced : DrainState.Accepted;
        if (DrainMark.Of(original)?.State != state)
        {
            original = await _writer.MarkAsync(original, new(state, now), cancellationToken);
            if (isOverdue && !isAvailable)
            {
                var message =
                    $"Pod {original.Metadata.Name} is drained now: {surge.Metadata.Name} was not ready in time";
                Report(original, "SurgeDrainDeclined", message);
            }
        }

        if (
            state == DrainState.Replaced
            && await _writer.TryEvictAsync(original, surge, cancellationToken) is { } refusal
            && !IsStorageRefusal(refusal)
            && MoveProgress.IsEvictionOverdue(surge, deployment, now)
        )
        {
            await DeclineAsync(original, $"its eviction was refused: {refusal.Message}", cancellationToken);
        }
    }

    private async Task DeclineAsync(Pod pod, string reason, CancellationToken cancellationToken)
    {
        await _writer.MarkAsync(pod, new(DrainState.Declined, Time.GetUtcNow()), cancellationToken);
        Report(pod, "SurgeDrainDeclined", $"Pod {pod.Metadata.Name} is drained without an extra pod: {reason}");
    }

    private void Report(Pod pod, string reason, string message)
    {
        if (_cluster.DeploymentOf(pod) is { } deployment)
        {
            _events.Event(deployment, "Normal", reason, message);
        }
    }
}
