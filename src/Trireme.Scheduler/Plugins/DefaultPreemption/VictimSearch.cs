using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.DefaultPreemption;

/// <summary>Finds, for one pod and node after node, the pods that would have to go.</summary>
internal sealed class VictimSearch(IFrameworkHandle framework, IClusterLister lister, CycleState state, PodInfo pod)
{
    private static readonly SchedulingStatus s_noVictims = SchedulingStatus.Unresolvable("DefaultPreemption", "No preemption victims found for incoming pod");

    private readonly Trial _trial = new(framework);
    private readonly DisruptionBudgets _budgets = new(lister);
    private readonly List<PodInfo> _lesser = [];
    private readonly List<PodInfo> _unprotected = [];

    /// <summary>On the node of the last run that succeeded, until the next run; the most important first.</summary>
    public List<PodInfo> Victims { get; } = [];

    /// <summary>What evicting <see cref="Victims"/> costs.</summary>
    public Harm Harm { get; private set; }

    /// <summary>Takes every less important pod off the node; if that helps, puts back as many as possible: first those that a budget protects, the most important first.</summary>
    /// <returns>Success, or why no eviction helps.</returns>
    public SchedulingStatus Run(NodeInfo node)
    {
        if (node.LowestPriority >= pod.Priority)
        {
            return s_noVictims;
        }

        _trial.Begin(state, pod, node);
        _lesser.Clear();
        foreach (var other in node.Pods)
        {
            if (other.Priority < pod.Priority)
            {
                _lesser.Add(other);
                _trial.Remove(other);
            }
        }

        if (Filter() is { IsSuccess: false } refusal)
        {
            return refusal;
        }

        _lesser.Sort(ByImportance);
        _budgets.Refill();
        _unprotected.Clear();
        Victims.Clear();
        foreach (var other in _lesser)
        {
            if (_budgets.Charge(other))
            {
                Reprieve(other);
            }
            else
            {
                _unprotected.Add(other);
            }
        }

        var violations = Victims.Count;
        foreach (var other in _unprotected)
        {
            Reprieve(other);
        }

        if (violations > 0)
        {
            Victims.Sort(ByImportance);
        }

        Harm = Harm.Of(Victims, violations);
        return SchedulingStatus.Success;
    }

    /// <summary>The more important first: higher priority, then longer running.</summary>
    private static int ByImportance(PodInfo left, PodInfo right) =>
        left.Priority != right.Priority ? right.Priority.CompareTo(left.Priority) : left.StartTime.CompareTo(right.StartTime);

    private SchedulingStatus Filter() => framework.RunFiltersWithNominatedPods(_trial.State, pod, _trial.Node);

    private void Reprieve(PodInfo other)
    {
        _trial.Add(other);
        if (!Filter().IsSuccess)
        {
            _trial.Remove(other);
            Victims.Add(other);
        }
    }
}
