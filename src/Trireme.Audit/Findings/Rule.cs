using Trireme.Audit.Model;

namespace Trireme.Audit.Findings;

/// <summary>One way to have a weak point. It says nothing where it cannot know: a false alarm is a bug.</summary>
/// <param name="name">What people ignore it by; never changed.</param>
/// <param name="why">What it looks for and why that matters, for docs/reference/rules.md.</param>
public abstract class Rule(string name, string why)
{
    private protected const string UntilRepair = "until it is repaired";
    private protected const string UntilSomebodyActs = "until it is fixed manually";
    private protected const string EveryChange = "all changes (rollouts, scaling, pod replacement); running pods are not affected";

    /// <summary>What people ignore it by.</summary>
    public string Name { get; } = name;

    /// <summary>What it looks for, and why that matters.</summary>
    public string Why { get; } = why;

    internal abstract IEnumerable<Finding> Check(ClusterModel cluster);
}
