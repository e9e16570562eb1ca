using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.DefaultPreemption;

/// <summary>A node and the pods that would have to go for the pod to fit there, the most important first.</summary>
internal sealed record Candidate(string NodeName, IReadOnlyList<PodInfo> Victims, Harm Harm);

/// <summary>What evictions cost; each part counts only where those before it are equal.</summary>
/// <param name="BudgetViolations">How many victims a disruption budget protects.</param>
/// <param name="TopPriority">That of the most important victim.</param>
/// <param name="Priorities">The sum of all, each counted from the lowest possible, so that one more victim is never better.</param>
/// <param name="Victims">How many they are.</param>
/// <param name="TopStartTime">When the most important one was started; here later is better.</param>
internal readonly record struct Harm(int BudgetViolations, int TopPriority, long Priorities, int Victims, long TopStartTime)
{
    /// <summary>Of victims that are sorted, the most important first.</summary>
    public static Harm Of(List<PodInfo> victims, int budgetViolations)
    {
        long priorities = 0;
        foreach (var victim in victims)
        {
            priorities += (long)victim.Priority - int.MinValue;
        }

        return victims is [var top, ..] ? new(budgetViolations, top.Priority, priorities, victims.Count, top.StartTime) : new(0, int.MinValue, 0, 0, long.MaxValue);
    }

    public bool IsLessThan(Harm other) =>
        (BudgetViolations, TopPriority, Priorities, Victims, -TopStartTime)
            .CompareTo((other.BudgetViolations, other.TopPriority, other.Priorities, other.Victims, -other.TopStartTime)) < 0;
}
