using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Revisions;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.StatefulSets;

/// <summary>Keeps the pods of StatefulSets: each with a name, a place in the order and storage of its own, which outlive it.</summary>
/// <remarks>
/// 1. Claim pods, and number the template as a ControllerRevision. 2. Mend labels and claims of the pods that are there (<see cref="StatefulPods"/>). 3. Do what
/// <see cref="StatefulPlan"/> says. 4. Report, and forget revisions beyond the limit.
/// </remarks>
internal sealed class StatefulSetController : Controller
{
    private readonly ISharedInformer<StatefulSet> _sets;
    private readonly ISharedInformer<Pod> _pods;
    private readonly Expectations _expectations;
    private readonly ControllerRefManager _refs;
    private readonly RevisionHistory _history;
    private readonly StatefulPods _podControl;
    private readonly IEventRecorder _events;

    public StatefulSetController(ControllerContext context)
        : base("statefulset-controller", context, context.Options.Workers("statefulset", 5))
    {
        _events = context.EventRecorder(Name);
        _expectations = new Expectations(context.TimeProvider);
        _refs = new ControllerRefManager(context.Client);
        _sets = context.Informers.For<StatefulSet>();
        _pods = context.Informers.For<Pod>();
        var claims = context.Informers.For<PersistentVolumeClaim>();
        _podControl = new StatefulPods(context.Client, _pods.Indexer, claims.Indexer, _events, new PodControl(context.Client, _events, context.NewRandom()));
        _history = new RevisionHistory(context.Client, context.Informers.For<ControllerRevision>(), "controller.kubernetes.io/hash", StatefulSet.Resource.Kind, Queue.Add);
        _sets.AddEventHandler(new ResourceEventHandler<StatefulSet>(Enqueue, (_, now) => Enqueue(now), OnSetDeleted));
        _ = new OwnedPods<StatefulSet>(_sets, _pods, _expectations, set => LabelRequirements.Of(set.Spec?.Selector), Enqueue);

        // A new pod may wait until another of its name, or a claim, is gone; a pod that is there, until a claim is made again.
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(OnDelete: EnqueueNamesake));
        claims.AddEventHandler(new ResourceEventHandler<PersistentVolumeClaim>(OnUpdate: OnClaimUpdated, OnDelete: EnqueueUsers));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_sets.Indexer.Get(key.Namespace, key.Name) is not { Spec.Template: not null } set)
        {
            _expectations.Forget(key);
            return ReconcileResult.Done;
        }

        var selector = LabelRequirements.Of(set.Spec.Selector);
        if (selector.MatchesEverything || selector.MatchesNothing)
        {
            _events.Event(set, "Warning", "SelectingAll", "This stateful set is selecting all pods. A non-empty selector is required.");
            return ReconcileResult.Done;
        }

        if (!_expectations.IsSatisfied(key))
        {
            return ReconcileResult.Done.Or(_expectations.UntilGivenUp(key));
        }

        // 1.
        var claimed = await _refs.ClaimAsync(set, selector, _pods.Indexer, cancellationToken, pod => set.OrdinalOf(pod) is not null);
        var pods = claimed.Where(p => set.OrdinalOf(p) is not null).ToDictionary(p => set.OrdinalOf(p)!.Value);
        var now = Time.GetUtcNow();
        if (set.Metadata.DeletionTimestamp is not null)
        {
            // The garbage collector removes or orphans what there is; nothing may be added to it.
            var last = set.Status ?? new StatefulSetStatus();
            await ReportAsync(set, StatefulStatus.Measure(set, pods.Values, [], last.CurrentRevision ?? "", last.UpdateRevision ?? "", last.CollisionCount, now), cancellationToken);
            return ReconcileResult.Done;
        }

        var (update, history, collisionCount) = await _history.NumberAsync(set, selector, set.Spec.Template, set.Status?.CollisionCount ?? 0, cancellationToken);
        var current = history.FirstOrDefault(r => r.Metadata.Name == set.Status?.CurrentRevision) ?? update;

        // 2. and 3.
        var plan = new StatefulPlan(set, pods, current.Metadata.Name!, update.Metadata.Name!, ordinal => _podControl.IsHindered(set, ordinal), now);
        var failure = await SlowStart.TryAsync(() => _podControl.MendAsync(set, pods, cancellationToken));
        if (failure is null)
        {
            plan.Decide();
            failure = await ActAsync(key, set, plan, current, update, cancellationToken);
        }

        // 4., even when acting failed.
        var status = StatefulStatus.Measure(set, pods.Values, plan.Delete, current.Metadata.Name!, update.Metadata.Name!, collisionCount, now);
        await ReportAsync(set, status, cancellationToken);
        HashSet<string?> alive = [status.CurrentRevision, status.UpdateRevision, .. pods.Values.Select(StatefulIdentity.RevisionOf)];
        await _history.TruncateAsync(history, r => alive.Contains(r.Metadata.Name), set.Spec.RevisionHistoryLimit, cancellationToken);
        if (failure is not null)
        {
            throw failure;
        }

        // A pod turns available by the passing of time alone: nobody tells.
        return new ReconcileResult(pods.Values.Select(p => p.UntilAvailable(set.Spec.MinReadySeconds, now)).Where(t => t > TimeSpan.Zero).Min());
    }

    protected override void OnTermStarted() => _expectations.Clear();

    /// <returns>What went wrong first, if anything.</returns>
    private async Task<Exception?> ActAsync(
        NamespacedName key, StatefulSet set, StatefulPlan plan, ControllerRevision current, ControllerRevision update, CancellationToken cancellationToken)
    {
        plan.Hindered.ForEach(ordinal => _podControl.TellHindrance(set, ordinal));
        if (plan.Create.Count + plan.Delete.Count == 0)
        {
            return null;
        }

        _expectations.Expect(key, plan.Create.Count, plan.Delete.Select(p => p.Metadata.Uid!));
        var (failure, notCreated) = await SlowStart.RunAsync(plan.Create, async ordinal =>
        {
            var revision = plan.GoesBack(ordinal) ? current : update;
            var template = revision == update ? set.Spec!.Template! : TemplatePatch.TemplateOf(revision) ?? set.Spec!.Template!;
            await _podControl.CreateAsync(set, ordinal, template, revision.Metadata.Name!, cancellationToken);
        });
        _expectations.CreationObserved(key, notCreated);
        var refusal = await SlowStart.DeleteAsync(key, plan.Delete, _expectations, pod => _podControl.DeleteAsync(set, pod, cancellationToken));
        return failure ?? refusal;
    }

    private async Task ReportAsync(StatefulSet set, StatefulSetStatus status, CancellationToken cancellationToken)
    {
        if (!ModelJson.JsonEquals(status, set.Status))
        {
            var changed = set.Clone();
            changed.Status = status;
            await Client.UpdateStatusAsync(changed, cancellationToken);
        }
    }

    private void OnSetDeleted(StatefulSet set)
    {
        // Another set of this name does not wait for pods of this one.
        _expectations.Forget(NamespacedName.Of(set));
        Enqueue(set);
    }

    private void OnClaimUpdated(PersistentVolumeClaim old, PersistentVolumeClaim claim)
    {
        // It may have been given free: by the garbage collector, or by somebody who wants to keep it.
        if (old.Metadata.OwnerReferences?.Count > (claim.Metadata.OwnerReferences?.Count ?? 0))
        {
            EnqueueUsers(claim);
        }
    }

    private void EnqueueNamesake(Pod pod)
    {
        if (_sets.Indexer.Get(pod.Metadata.Namespace, pod.Metadata.Name![..Math.Max(0, pod.Metadata.Name!.LastIndexOf('-'))]) is { } set)
        {
            Enqueue(set);
        }
    }

    private void EnqueueUsers(PersistentVolumeClaim claim)
    {
        foreach (var set in _sets.Indexer.List(claim.Metadata.Namespace ?? ""))
        {
            if (set.Spec?.VolumeClaimTemplates?.Exists(t => claim.Metadata.Name!.StartsWith($"{t.Metadata.Name}-{set.Metadata.Name}-", StringComparison.Ordinal)) == true)
            {
                Enqueue(set);
            }
        }
    }
}
