using System.Runtime.CompilerServices;
using Trireme.Cel.Compiling;
using Trireme.Cel.Evaluation;
using Trireme.Cel.Values;

namespace Trireme.Cel;

/// <summary>What several evaluations may cost together. For one thread.</summary>
/// <param name="left">In CEL's units.</param>
public sealed class CostBudget(long left)
{
    /// <summary>Negative once it is overdrawn.</summary>
    public long Left { get; internal set; } = left;
}

/// <summary>A compiled expression. Thread-safe.</summary>
public sealed class CelProgram
{
    /// <summary>What one evaluation may cost, as in Kubernetes: about a tenth of a second there.</summary>
    public const long CostLimit = 1_000_000;

    private readonly Compiled _compiled;
    private readonly int _slots;
    private readonly HashSet<string> _used;

    internal CelProgram(Compiled compiled, int slots, HashSet<string> used, string? error) => (_compiled, _slots, _used, Error) = (compiled, slots, used, error);

    /// <summary>Why it did not compile, with line, column and a pointer; null when it did. Its value is that error then.</summary>
    public string? Error { get; }

    /// <summary>Of its value.</summary>
    public CelType Type => _compiled.Type;

    /// <summary>With the largest values that its variables' types allow.</summary>
    public double EstimatedCost => _compiled.Cost;

    /// <summary>Whether it names a variable.</summary>
    public bool Uses(string variable) => _used.Contains(variable);

    /// <summary>Its value, which may be an error. It throws nothing, and ends when <see cref="CostLimit"/> or the budget is used up.</summary>
    public Value Evaluate(CostBudget budget, params ReadOnlySpan<Value> variables)
    {
        var room = default(InlineArray16<Value>);
        var frame = new Frame(_slots <= 16 ? room[..] : new Value[_slots], Math.Min(CostLimit, budget.Left));
        variables.CopyTo(frame.Variables);
        var outer = Work.Begin();
        try
        {
            Work.Spend(1);
            return _compiled.Node.Evaluate(ref frame);
        }
        catch (CostException e)
        {
            return Value.Error(e.Message);
        }
        finally
        {
            budget.Left -= Math.Max(Math.Clamp(frame.Cost, 1, CostLimit + 1), Work.End(outer));
        }
    }
}
