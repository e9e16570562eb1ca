using Trireme.Api.Selectors;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.DefaultPreemption;

/// <summary>Tells which evictions a PodDisruptionBudget would not allow. Reads the budgets of a namespace once, for all nodes that are tried for a pod.</summary>
internal sealed class DisruptionBudgets(IClusterLister lister)
{
    private readonly Dictionary<string, Budget[]> _byNamespace = new(StringComparer.Ordinal);
    private readonly List<Budget> _charged = [];

    /// <summary>Takes back what was charged: another node is tried.</summary>
    public void Refill()
    {
        _charged.ForEach(budget => budget.Left++);
        _charged.Clear();
    }

    /// <summary>Charges the pod to the budgets that select it; true when one of them had nothing left.</summary>
    public bool Charge(PodInfo pod)
    {
        // Pods without labels are selected by no budget.
        if (pod.Group.Labels is not { Count: > 0 } labels)
        {
            return false;
        }

        var violates = false;
        foreach (var budget in Of(pod.Namespace))
        {
            // One that is being disrupted was charged when that began.
            if (!budget.Selector.MatchesEverything && budget.Selector.Matches(labels) && budget.Disrupted?.ContainsKey(pod.Name) != true)
            {
                _charged.Add(budget);
                violates |= --budget.Left < 0;
            }
        }

        return violates;
    }

    private Budget[] Of(string @namespace) => _byNamespace.TryGetValue(@namespace, out var known) ? known : _byNamespace[@namespace] =
    [
        .. lister.PodDisruptionBudgets(@namespace).Select(b => new Budget(LabelRequirements.Of(b.Spec?.Selector), b.Status?.DisruptedPods) { Left = b.Status?.DisruptionsAllowed ?? 0 }),
    ];

    private sealed record Budget(LabelRequirements Selector, Dictionary<string, DateTimeOffset>? Disrupted)
    {
        public int Left { get; set; }
    }
}
