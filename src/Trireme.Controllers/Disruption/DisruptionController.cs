using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Disruption;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Disruption;

/// <summary>Writes into every PodDisruptionBudget how many of its pods may be disrupted now: evictions, and so <c>kubectl drain</c>, go by that.</summary>
/// <remarks>
/// 1. Find the pods that the budget selects. 2. Ask their owners how many there should be. 3. Count the healthy ones, without those whose eviction was
/// allowed (<see cref="BudgetStatus"/>). What cannot be computed allows nothing. An eviction charges the status at the same time as it deletes the pod: a
/// status that was computed without it fails by its version, and is computed again.
/// </remarks>
internal sealed class DisruptionController : Controller
{
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(30);

    private readonly ISharedInformer<PodDisruptionBudget> _budgets;
    private readonly ISharedInformer<Pod> _pods;
    private readonly Func<string, LabelRequirements, IEnumerable<Pod>> _selected;
    private readonly Func<IKubernetesObject, IEnumerable<PodDisruptionBudget>> _budgetsOf;
    private readonly IEventRecorder _events;
    private readonly OwnerScales _owners;
    private readonly StaleDisruptions _stale;

    // Pods, by uid, of which users have been told that several budgets select them.
    private readonly ConcurrentDictionary<string, bool> _contested = new(StringComparer.Ordinal);

    public DisruptionController(ControllerContext context)
        : base("disruption-controller", context, 1)
    {
        _events = context.EventRecorder("controllermanager");
        _budgets = context.Informers.For<PodDisruptionBudget>();
        _pods = context.Informers.For<Pod>();
        _selected = Indices.Selected(_pods.Indexer);
        _budgetsOf = Indices.Selecting(_budgets.Indexer, static budget => LabelRequirements.Of(budget.Spec?.Selector));
        _owners = new OwnerScales(context, EnqueueNamespace);
        _stale = new StaleDisruptions(context.Client, _pods.Indexer, Logger, context.TimeProvider);
        _budgets.AddEventHandler(new ResourceEventHandler<PodDisruptionBudget>(Enqueue, (_, now) => Enqueue(now), Enqueue));
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(
            EnqueueBudgets,
            (old, now) =>
            {
                if (Matters(old, now))
                {
                    EnqueueBudgets(old);
                    EnqueueBudgets(now);
                }
            },
            gone =>
            {
                _contested.TryRemove(gone.Metadata.Uid ?? "", out _);
                EnqueueBudgets(gone);
            }));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_budgets.Indexer.Get(key.Namespace, key.Name) is not { } budget)
        {
            return ReconcileResult.Done;
        }

        var now = Time.GetUtcNow();
        var (status, pods, problem) = await ComputeAsync(budget, now, cancellationToken);
        if (problem is not null)
        {
            Logger.LogWarning("{Budget} allows no disruption: {Problem}", key, problem);
            status = budget.Clone().Status ?? new PodDisruptionBudgetStatus();
            DisruptionBudgets.SetFailed(status, problem, now);
        }

        var changed = budget.Clone();
        changed.Status = status;
        if (!ModelJson.ToUtf8(changed).AsSpan().SequenceEqual(ModelJson.ToUtf8(budget)))
        {
            await Client.UpdateStatusAsync(changed, cancellationToken);
        }

        // No event tells that an owner can be asked again, nor that an evicted pod stays after all.
        return problem is not null
            ? ReconcileResult.After(s_retryPeriod)
            : new ReconcileResult(BudgetStatus.Leaving(changed, pods).Select(l => (TimeSpan?)(l.Until - now)).Min());
    }

    protected override Task RunBackgroundAsync(CancellationToken cancellationToken) => EveryAsync(StaleDisruptions.Period, _stale.ClearAsync, cancellationToken);

    /// <returns>The status and the pods it is about, or what is in the way.</returns>
    private async Task<(PodDisruptionBudgetStatus? Status, IReadOnlyList<Pod> Pods, string? Problem)> ComputeAsync(
        PodDisruptionBudget budget, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var spec = budget.Spec ?? new PodDisruptionBudgetSpec();
        var selector = LabelRequirements.Of(spec.Selector);
        List<Pod> pods = [.. _selected(budget.Metadata.Namespace ?? "", selector)];
        if (pods.Count == 0)
        {
            _events.Event(budget, "Normal", "NoPods", "No matching pods found");
        }

        var expected = BudgetStatus.DependsOnOwners(spec)
            ? await _owners.SumAsync(pods, cancellationToken)
            : new ExpectedPods(spec.MinAvailable is null ? 0 : pods.Count, []);
        var (desired, problem) = (0, expected.Problem);
        try
        {
            desired = BudgetStatus.DesiredHealthy(spec, expected.Pods);
        }
        catch (FormatException e)
        {
            problem ??= e.Message;
        }

        if (problem is not null)
        {
            _events.Event(budget, "Warning", "CalculateExpectedPodCountFailed", $"Failed to calculate the number of expected pods: {problem}");
            return (null, pods, problem);
        }

        Report(budget, pods, expected, now);
        return (BudgetStatus.Of(budget, pods, expected.Pods, desired, now), pods, null);
    }

    /// <summary>Tells users what makes the budget another one than they may think.</summary>
    private void Report(PodDisruptionBudget budget, List<Pod> pods, ExpectedPods expected, DateTimeOffset now)
    {
        if (expected.Unmanaged.Count > 0)
        {
            _events.Event(
                budget,
                "Warning",
                "UnmanagedPods",
                $"Pods selected by this PodDisruptionBudget (selector: {LabelRequirements.Of(budget.Spec?.Selector)}) were found to be unmanaged. As a result, the status of the PDB "
                + "cannot be calculated correctly, which may result in undefined behavior. To account for these pods please set \".spec.minAvailable\" field of the PDB to an integer value.");
        }

        foreach (var (pod, until) in BudgetStatus.Leaving(budget, pods))
        {
            if (until <= now)
            {
                _events.Event(pod, "Warning", "NotDeleted", $"Pod was expected by PDB {budget.Metadata.Namespace}/{budget.Metadata.Name} to be deleted but it wasn't");
            }
        }

        foreach (var pod in pods)
        {
            // One of them tells.
            var also = _budgetsOf(pod).Select(b => b.Metadata.Name!).Where(name => name != budget.Metadata.Name).Min(StringComparer.Ordinal);
            if (also is not null && string.CompareOrdinal(budget.Metadata.Name, also) < 0 && _contested.TryAdd(pod.Metadata.Uid ?? "", true))
            {
                _events.Event(
                    pod,
                    "Warning",
                    "MultiplePodDisruptionBudgets",
                    $"Pod \"{pod.Metadata.Namespace}\"/\"{pod.Metadata.Name}\" matches multiple PodDisruptionBudgets.  Chose \"{budget.Metadata.Name}\" arbitrarily.");
            }
        }
    }

    /// <summary>Whether a change of a pod can change a budget: kubelets update pods far more often than that.</summary>
    private static bool Matters(Pod old, Pod now) =>
        old.IsReady() != now.IsReady()
        || old.Metadata.DeletionTimestamp is null != now.Metadata.DeletionTimestamp is null
        || OwnerReferences.ControllerOf(old)?.Uid != OwnerReferences.ControllerOf(now)?.Uid
        || !old.HasLabelsOf(now);

    private void EnqueueBudgets(Pod pod)
    {
        foreach (var budget in _budgetsOf(pod))
        {
            Enqueue(budget);
        }
    }

    private void EnqueueNamespace(string @namespace)
    {
        foreach (var budget in _budgets.Indexer.List(@namespace))
        {
            Enqueue(budget);
        }
    }
}
