using Trireme.Cel.Values;

namespace Trireme.Cel.Compiling;

/// <summary>What is known so far of the types that are to be inferred, such as the items of <c>[]</c>.</summary>
internal sealed class Inference
{
    private const int WorkOfType = 100;

    private readonly Dictionary<CelType, CelType> _known = [];
    private readonly Stack<(CelType Variable, CelType? Before)> _trail = [];

    public static CelType Unknown() => new("?", null);

    /// <summary>A signature's types with new unknowns in place of its letters.</summary>
    public static CelType Instance(CelType type, Dictionary<string, CelType> letters) =>
        type.IsVariable ? letters.GetValueOrDefault(type.Name) ?? (letters[type.Name] = Unknown()) : type.With((p, _) => Instance(p, letters));

    /// <summary>With all that is known put in; for good (<paramref name="isFinal"/>), what is still unknown is dyn.</summary>
    public CelType Resolve(CelType type, bool isFinal = false)
    {
        Work.Spend(WorkOfType);
        return _known.TryGetValue(type, out var known) ? Resolve(known, isFinal) : type.IsVariable && isFinal ? CelType.Dyn : type.With((p, _) => Resolve(p, isFinal));
    }

    /// <summary>Whether each pair can be one type. What follows from that is kept only if all can.</summary>
    public bool TryUnify(params IEnumerable<(CelType First, CelType Second)> pairs)
    {
        _trail.Clear();
        var fits = pairs.All(pair => Unify(pair.First, pair.Second));
        while (!fits && _trail.TryPop(out var step))
        {
            _known.Remove(step.Variable);
            if (step.Before is not null)
            {
                _known[step.Variable] = step.Before;
            }
        }

        return fits;
    }

    /// <summary>Of two types that were unified the one that says less.</summary>
    public CelType Wider(CelType first, CelType second) => (Resolve(first), Resolve(second)) switch
    {
        var (a, b) when a.IsDyn || b.Kind == ValueKind.Null => a,
        var (a, b) when a.Name != b.Name => b,
        var (a, b) => a.With((p, index) => Wider(p, b.Parameters[index])),
    };

    private bool Unify(CelType a, CelType b)
    {
        Work.Spend(WorkOfType);
        return a == b || (a.IsVariable ? Bind(a, b)
            : b.IsVariable ? Bind(b, a)
            : a.IsDyn || b.IsDyn || (a.Kind == ValueKind.Null ? TakesNull(b)
                : b.Kind == ValueKind.Null ? TakesNull(a)
                : a.Name == b.Name && a.Parameters.Zip(b.Parameters).All(pair => Unify(pair.First, pair.Second))));
    }

    private bool Bind(CelType variable, CelType type)
    {
        var before = _known.GetValueOrDefault(variable);
        if (before is not null && !Unify(before, type))
        {
            return false;
        }

        var now = before is null ? Resolve(type) : Wider(before, type);
        if (Holds(now, variable))
        {
            return now == variable;
        }

        _trail.Push((variable, before));
        _known[variable] = now;
        return true;
    }

    private static bool Holds(CelType type, CelType variable) => type == variable || type.Parameters.Any(p => Holds(p, variable));

    private static bool TakesNull(CelType type) => type.Fields is not null || type.Kind is ValueKind.Null or ValueKind.Optional or ValueKind.Opaque or ValueKind.Duration or ValueKind.Timestamp;
}
