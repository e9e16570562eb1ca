using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.ReplicaSets;

/// <summary>What an owner of replicas asks for.</summary>
internal sealed record ReplicaSpec(LabelRequirements Selector, int Replicas, int MinReadySeconds, PodTemplateSpec Template);

/// <summary>What is there of it.</summary>
/// <param name="Replicas">Active pods.</param>
/// <param name="FullyLabeledReplicas">Of these, pods with all labels of the template.</param>
/// <param name="ReadyReplicas">Of these, ready pods.</param>
/// <param name="AvailableReplicas">Of these, pods that have been ready for long enough.</param>
/// <param name="ObservedGeneration">Generation of the owner that was acted upon.</param>
/// <param name="FailureReason">Why pods could not be created or deleted; null when they could.</param>
/// <param name="FailureMessage">The same for people.</param>
internal sealed record ReplicaStatus(
    int Replicas, int FullyLabeledReplicas, int ReadyReplicas, int AvailableReplicas, long ObservedGeneration, string? FailureReason, string? FailureMessage)
{
    /// <summary>Pods that are being deleted and have not ended; null where the API has no such field.</summary>
    public int? TerminatingReplicas { get; init; }
}

/// <summary>Keeps as many pods of one template alive as asked for: ReplicaSets and ReplicationControllers alike.</summary>
/// <remarks>
/// 1. Claim the pods that the selector chooses. 2. If all that was done before has been seen, create what is missing (in growing batches: when the first
/// fails the rest is not tried) or delete what is too much, the least valuable first. 3. Report.
/// </remarks>
internal abstract class ReplicaController<T> : Controller
    where T : class, IKubernetesObject<T>
{
    /// <summary>At most this many pods are created or deleted at a time.</summary>
    private const int BurstReplicas = 500;

    private readonly ISharedInformer<T> _owners;
    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<Namespace> _namespaces;
    private readonly Expectations _expectations;
    private readonly ControllerRefManager _refs;
    private readonly PodControl _podControl;

    protected ReplicaController(string name, ControllerContext context, int workers)
        : base(name, context, workers)
    {
        _expectations = new Expectations(context.TimeProvider);
        _refs = new ControllerRefManager(context.Client);
        _podControl = new PodControl(context.Client, context.EventRecorder(name), context.NewRandom());
        _owners = context.Informers.For<T>();
        _pods = context.Informers.For<Pod>();
        _namespaces = context.Informers.For<Namespace>();
        ControllerRefManager.AddIndex(_owners);
        _owners.AddEventHandler(new ResourceEventHandler<T>(
            Enqueue,
            (_, now) => Enqueue(now),
            gone =>
            {
                _expectations.Forget(NamespacedName.Of(gone));
                Enqueue(gone);
            }));
        _ = new OwnedPods<T>(_owners, _pods, _expectations, owner => SpecOf(owner).Selector, Enqueue);
    }

    protected virtual bool ReportsTerminating => false;

    protected abstract ReplicaSpec SpecOf(T owner);

    protected abstract ReplicaStatus StatusOf(T owner);

    /// <summary>Writes the status to the API.</summary>
    protected abstract Task WriteStatusAsync(T owner, ReplicaStatus status, CancellationToken cancellationToken);

    protected override void OnTermStarted() => _expectations.Clear();

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_owners.Indexer.Get(key.Namespace, key.Name) is not { } owner)
        {
            _expectations.Forget(key);
            return ReconcileResult.Done;
        }

        var spec = SpecOf(owner);
        var settled = _expectations.IsSatisfied(key);

        // 1. Claim.
        var claimed = await _refs.ClaimAsync(owner, spec.Selector, _pods.Indexer, cancellationToken, static pod => pod.IsActive());
        var active = claimed.Where(p => p.IsActive()).ToList();
        var pods = SurgeReplicas.Counted(active);

        // 2. Act.
        Exception? failure = null;
        if (settled && owner.Metadata.DeletionTimestamp is null)
        {
            // A scale-down ranks the surge pod too, or it could take the place of a ready replica before it is ready.
            failure = await ManageReplicasAsync(key, owner, spec, pods.Count > spec.Replicas ? active : pods, claimed.Count(MayStillWrite), cancellationToken);
        }

        // 3. Report, even when acting failed.
        var now = Time.GetUtcNow();
        var status = Measure(owner, spec, pods, now, failure) with
        {
            TerminatingReplicas = ReportsTerminating ? claimed.Count(p => p.Metadata.DeletionTimestamp is not null && !p.IsTerminal()) : null,
        };
        var known = StatusOf(owner);

        // The new pods bring the next sync, so the dip in the count is not worth a write here and another to the Deployment.
        var isReplacing = failure is null && pods.Count + claimed.Count(MayStillWrite) < spec.Replicas && owner.Metadata.DeletionTimestamp is null;

        // The message names a pod that was made up for this try: by it every try would be news, and the news would be a reason to try at once.
        if (status with { FailureMessage = known.FailureMessage } != known && !(isReplacing && HasSameAvailability(status, known)))
        {
            await WriteStatusAsync(owner, status, cancellationToken);
        }

        if (failure is not null)
        {
            throw failure;
        }

        // A pod turns available by the passing of time alone: nobody tells.
        var next = pods.Select(p => p.UntilAvailable(spec.MinReadySeconds, now)).Where(t => t > TimeSpan.Zero).Min();
        return new ReconcileResult(next).Or(settled ? null : _expectations.UntilGivenUp(key));
    }

    private static bool HasSameAvailability(ReplicaStatus status, ReplicaStatus known) =>
        status with { Replicas = known.Replicas, FullyLabeledReplicas = known.FullyLabeledReplicas, TerminatingReplicas = known.TerminatingReplicas } == known;

    private static ReplicaStatus Measure(T owner, ReplicaSpec spec, List<Pod> pods, DateTimeOffset now, Exception? failure)
    {
        var labels = LabelRequirements.OfSet(spec.Template.Metadata?.Labels);
        var (reason, message) = failure is null
            ? (null, null)
            : (pods.Count < spec.Replicas ? "FailedCreate" : "FailedDelete", failure.Message);
        return new ReplicaStatus(
            pods.Count,
            pods.Count(p => labels.Matches(p.Metadata.Labels)),
            pods.Count(p => p.IsReady()),
            pods.Count(p => p.IsAvailable(spec.MinReadySeconds, now)),
            owner.Metadata.Generation,
            reason,
            message);
    }

    /// <summary>A fenced pod is replaced only once it is known to have stopped.</summary>
    private bool MayStillWrite(Pod pod) =>
        pod is { Metadata: { DeletionTimestamp: not null, DeletionGracePeriodSeconds: not 0 }, Spec.NodeName.Length: > 0 }
        && !pod.IsTerminal()
        && PodFailover.IsFenced(pod.Metadata, _namespaces.Indexer.Get(null, pod.Metadata.Namespace!)?.Metadata);

    /// <returns>What went wrong, if anything.</returns>
    private async Task<Exception?> ManageReplicasAsync(NamespacedName key, T owner, ReplicaSpec spec, List<Pod> pods, int stopping, CancellationToken cancellationToken)
    {
        var missing = spec.Replicas - pods.Count;
        if (missing > stopping)
        {
            return await CreateAsync(key, owner, spec, Math.Min(missing - stopping, BurstReplicas), cancellationToken);
        }

        return missing < 0 ? await DeleteAsync(key, owner, pods, Math.Min(-missing, BurstReplicas), cancellationToken) : null;
    }

    private async Task<Exception?> CreateAsync(NamespacedName key, T owner, ReplicaSpec spec, int count, CancellationToken cancellationToken)
    {
        Logger.LogDebug("Creating {Count} pods for {Key}", count, key);
        _expectations.ExpectCreations(key, count);
        var (failure, notCreated) = await SlowStart.RunAsync([.. Enumerable.Range(0, count)], _ => CreateOneAsync());
        _expectations.CreationObserved(key, notCreated);
        return failure;

        Task CreateOneAsync() => _podControl.CreateAsync(owner, _podControl.FromTemplate(owner, spec.Template), cancellationToken);
    }

    private async Task<Exception?> DeleteAsync(NamespacedName key, T owner, List<Pod> pods, int count, CancellationToken cancellationToken)
    {
        Logger.LogDebug("Deleting {Count} pods of {Key}", count, key);
        var victims = PodRanking.LeastValuable(pods, SiblingsPerNode(owner), count, Time.GetUtcNow());
        _expectations.ExpectDeletions(key, victims.Select(p => p.Metadata.Uid!));
        return await SlowStart.DeleteAsync(key, victims, _expectations, pod => _podControl.DeleteAsync(owner, pod, cancellationToken));
    }

    /// <summary>
    /// How many active pods of the same purpose run on each node: those of all replica owners with the same controller (the ReplicaSets of one
    /// Deployment), so that scaling down during a rollout thins out crowded nodes first.
    /// </summary>
    private Dictionary<string, int> SiblingsPerNode(T owner)
    {
        var controller = OwnerReferences.ControllerOf(owner)?.Uid;
        var owners = controller is null ? [owner] : _owners.Indexer.ByIndex(ControllerRefManager.ControllerIndex, controller);
        var counts = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var pod in owners.SelectMany(o => _pods.Indexer.ByIndex(ControllerRefManager.ControllerIndex, o.Metadata.Uid!)))
        {
            if (pod.IsActive() && pod.Spec?.NodeName is { Length: > 0 } node)
            {
                counts[node] = counts.GetValueOrDefault(node) + 1;
            }
        }

        return counts;
    }
}
