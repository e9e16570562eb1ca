using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Revisions;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.DaemonSets;

/// <summary>Keeps one pod of a DaemonSet on each node that it fits, and replaces pods of an older template node by node.</summary>
/// <remarks>
/// 1. Claim pods, and number the template as a ControllerRevision. 2. Per node: create what is missing; remove what does not belong, has failed or is
/// too many. 3. Rolling update: remove old pods that serve nobody, then as many others as may be unavailable; with a surge, only
/// once a new one beside it is available. 4. Report.
/// </remarks>
internal sealed class DaemonSetController : Controller
{
    private const int Burst = 250;

    private readonly ISharedInformer<DaemonSet> _sets;
    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<Node> _nodes;
    private readonly Expectations _expectations;
    private readonly FailedPodBackoff _backoff;
    private readonly ControllerRefManager _refs;
    private readonly RevisionHistory _history;
    private readonly PodControl _podControl;
    private readonly IEventRecorder _events;

    public DaemonSetController(ControllerContext context)
        : base("daemonset-controller", context, context.Options.Workers("daemonset", 2))
    {
        _events = context.EventRecorder(Name);
        _expectations = new Expectations(context.TimeProvider);
        _backoff = new FailedPodBackoff(context.TimeProvider);
        _refs = new ControllerRefManager(context.Client);
        _podControl = new PodControl(context.Client, _events, context.NewRandom());
        _sets = context.Informers.For<DaemonSet>();
        _pods = context.Informers.For<Pod>();
        _nodes = context.Informers.For<Node>();
        _history = new RevisionHistory(context.Client, context.Informers.For<ControllerRevision>(), RevisionHistory.PodLabel, DaemonSet.Resource.Kind, Queue.Add);
        _sets.AddEventHandler(new ResourceEventHandler<DaemonSet>(Enqueue, (_, now) => EnqueueSweep(now), gone => _expectations.Forget(NamespacedName.Of(gone))));
        _ = new OwnedPods<DaemonSet>(_sets, _pods, _expectations, set => LabelRequirements.Of(set.Spec?.Selector), EnqueueSweep);
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(_ => EnqueueAll(), OnNodeUpdated, _ => EnqueueAll()));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_sets.Indexer.Get(key.Namespace, key.Name) is not { Spec.Template.Spec: not null } set)
        {
            _expectations.Forget(key);
            return ReconcileResult.Done;
        }

        // 1.
        var settled = _expectations.IsSatisfied(key);
        var selector = LabelRequirements.Of(set.Spec.Selector);
        if (selector.MatchesEverything)
        {
            _events.Event(set, "Warning", "SelectingAll", "This daemon set is selecting all pods. A non-empty selector is required.");
            return ReconcileResult.Done;
        }

        if (set.Metadata.DeletionTimestamp is not null)
        {
            // Its revisions may have gone before its pods: of these nothing true could be said.
            return ReconcileResult.Done;
        }

        var pods = await _refs.ClaimAsync(set, selector, _pods.Indexer, cancellationToken);
        var (current, history, collisionCount) = await _history.NumberAsync(set, selector, set.Spec.Template, set.Status?.CollisionCount, cancellationToken);
        var hash = HashOf(current);
        var uid = set.Metadata.Uid!;
        var plan = new DaemonPlan(set, hash, _nodes.Indexer.List(), pods, node => _backoff.Left(uid, node), Time.GetUtcNow());
        Exception? failure = null;
        if (settled)
        {
            // 2. and 3.
            plan.Decide();
            plan.Retry.ForEach(node => _backoff.Failed(uid, node));
            failure = await ManageAsync(key, set, hash, plan, cancellationToken);
        }

        // 4., even when acting failed.
        var status = plan.Measure();
        status.CollisionCount = collisionCount;
        if (!ModelJson.JsonEquals(status, set.Status))
        {
            var changed = set.Clone();
            changed.Status = status;
            await Client.UpdateStatusAsync(changed, cancellationToken);
        }

        var alive = pods.Select(p => p.Metadata.Labels?.GetValueOrDefault(RevisionHistory.PodLabel)).Append(hash).ToHashSet();
        await _history.TruncateAsync(history, r => alive.Contains(HashOf(r)), set.Spec.RevisionHistoryLimit, cancellationToken);
        if (failure is not null)
        {
            throw failure;
        }

        return ReconcileResult.Done.Or(plan.LookAgain).Or(settled ? null : _expectations.UntilGivenUp(key));
    }

    protected override void OnTermStarted() => _expectations.Clear();

    /// <summary>Creates and deletes what the plan says. What is created on one node is no reason to leave another as it is.</summary>
    /// <returns>What went wrong first, if anything.</returns>
    private async Task<Exception?> ManageAsync(NamespacedName key, DaemonSet set, string hash, DaemonPlan plan, CancellationToken cancellationToken)
    {
        var (create, delete) = (plan.Create.Take(Burst).ToList(), plan.Delete.Take(Burst).ToList());
        if (create.Count + delete.Count == 0)
        {
            return null;
        }

        _expectations.Expect(key, create.Count, delete.Select(p => p.Metadata.Uid!));
        var (failure, notCreated) = await SlowStart.RunAsync(create, node => CreateAsync(set, hash, node, cancellationToken));
        _expectations.CreationObserved(key, notCreated);
        var refusal = await SlowStart.DeleteAsync(key, delete, _expectations, pod => _podControl.DeleteAsync(set, pod, cancellationToken));
        return failure ?? refusal;
    }

    /// <summary>What the pods of a revision are labelled with. One that somebody wrote by hand may say nothing.</summary>
    private static string HashOf(ControllerRevision revision) => revision.Metadata.Labels?.GetValueOrDefault(RevisionHistory.PodLabel) ?? revision.Metadata.Name!;

    private Task CreateAsync(DaemonSet set, string hash, string node, CancellationToken cancellationToken)
    {
        var pod = _podControl.FromTemplate(set, set.Spec!.Template!);
        (pod.Metadata.Labels ??= [])[RevisionHistory.PodLabel] = hash;
        pod.Spec!.Tolerations = NodeFit.WithDaemonTolerations(pod.Spec);
        NodeFit.PinTo(pod.Spec, node);
        return _podControl.CreateAsync(set, pod, cancellationToken);
    }

    private void OnNodeUpdated(Node old, Node now)
    {
        static IEnumerable<(string?, string?, string?)> Taints(Node node) => (node.Spec?.Taints ?? []).Select(t => (t.Key, t.Value, t.Effect));
        if (!LabelSets.AreSame(old.Metadata.Labels, now.Metadata.Labels) || !Taints(old).SequenceEqual(Taints(now)))
        {
            EnqueueAll();
        }
    }

    private void EnqueueAll()
    {
        foreach (var set in _sets.Indexer.List())
        {
            EnqueueSweep(set);
        }
    }

    private void EnqueueSweep(DaemonSet set) => EnqueueSweep(NamespacedName.Of(set), _nodes.Indexer);
}
