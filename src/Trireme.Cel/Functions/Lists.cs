using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Kubernetes' library for lists, and cel-go's for lists and sets.</summary>
internal static class Lists
{
    private static readonly Measure s_each = (items, _) => items;
    private static readonly Measure s_pairs = (a, b) => 1 + (a * b);

    public static void AddTo(Library l)
    {
        l.AddEach(Operators.Ordered, ".isSorted(list(#)): bool", a => a[0].Items.Zip(a[0].Items.Skip(1)).All(pair => pair.First.CompareTo(pair.Second) <= 0), s_each);
        l.AddEach(Operators.Ordered, ".min(list(#)): #", a => Extreme(a[0], -1), s_each);
        l.AddEach(Operators.Ordered, ".max(list(#)): #", a => Extreme(a[0], 1), s_each);
        l.AddEach(Operators.Ordered, ".sort(list(#)): list(#)", a => Sort(a[0], a[0]), s_each, s_each);
        foreach (var zero in new[] { 0, 0UL, 0.0, Value.Duration(0) })
        {
            l.AddEach(zero.Kind.ToString().ToLowerInvariant(), ".sum(list(#)): #", a => a[0].Items.DefaultIfEmpty(zero).Aggregate(Add), s_each);
        }

        l.Add(".indexOf(list(A), A): int", a => a[0].IndexOf(a[1]), s_each);
        l.Add(".lastIndexOf(list(A), A): int", a => a[0].Items.ToList().LastIndexOf(a[1]), s_each);
        l.Add(".slice(list(A), int, int): list(A)", a => a[1].Int >= 0 && a[1].Int <= a[2].Int && a[2].Int <= a[0].Count
            ? Value.List(a[0].Items.Take((int)a[1].Int..(int)a[2].Int))
            : Value.Error($"cannot slice({a[1]}, {a[2]}), list is length {a[0].Count}"));
        l.Add(".flatten(list(list(A))): list(A) | .flatten(list(dyn), int): list(dyn)", a => Flatten(a[0], a.Length > 1 ? a[1].Int : 1), s_each);
        l.Add(".reverse(list(A)): list(A)", a => Value.List(a[0].Items.Reverse()), s_each, s_each);
        l.Add(".distinct(list(A)): list(A)", a => Value.List(a[0].Items.Distinct()), (items, _) => items * items, s_each);
        l.Add("lists.range(int): list(int)", a => Value.List(Enumerable.Range(0, (int)Math.Clamp(a[0].Int, 0, int.MaxValue)).Select(i => (Value)i)));
        l.Add(".first(list(A)): optional_type(A)", a => Operators.Select(a[0], 0, isOptional: true));
        l.Add(".last(list(A)): optional_type(A)", a => Operators.Select(a[0], a[0].Count - 1, isOptional: true));
        l.AddEach("optional.unwrap .unwrapOpt", "#(list(optional_type(A))): list(A)", a => Value.List(Value.List(a[0].Items).Items.Select(i => i.Content).OfType<Value>()));
        l.Add("sets.contains(list(A), list(A)): bool", a => Contains(a[0], a[1]), s_pairs);
        l.Add("sets.equivalent(list(A), list(A)): bool", a => Contains(a[0], a[1]) && Contains(a[1], a[0]), s_pairs);
        l.Add("sets.intersects(list(A), list(A)): bool", a => a[0].Items.Intersect(a[1].Items).Any(), s_pairs);
    }

    /// <summary>The least (-1) or the greatest (1).</summary>
    public static Value Extreme(Value list, int sign) =>
        list.Count == 0 ? Value.Error($"{(sign < 0 ? "min" : "max")} called on empty list") : list.Items.Aggregate((best, item) => item.CompareTo(best) * sign > 0 ? item : best);

    public static Value Sort(Value items, Value keys)
    {
        try
        {
            return Value.List(Enumerable.Range(0, items.Count).OrderBy(keys.At, Comparer<Value>.Create((a, b) => a.CompareTo(b))).Select(items.At));
        }
        catch (InvalidOperationException e) when (e.InnerException is CelException or CostException)
        {
            Work.Spend(50_000); // throws again if that was the cause
            return Value.Error("list elements must be comparable");
        }
    }

    private static bool Contains(Value list, Value items) => items.Items.All(item => list.IndexOf(item) >= 0);

    private static Value Add(Value sum, Value item) => sum.Kind switch
    {
        ValueKind.Error => sum,
        ValueKind.Double when item.Kind == sum.Kind => sum.Double + item.Double,
        ValueKind.Duration when item.Kind == sum.Kind => Value.Duration(sum.Whole + item.Whole),
        _ => sum.IsNumber && item.Kind == sum.Kind ? Operators.Fit(sum, sum.Whole + item.Whole) : Value.Error("no such overload"),
    };

    private static Value Flatten(Value list, long depth)
    {
        Work.Spend(64);
        return depth < 0 ? Value.Error("level must be non-negative") : Value.List(list.Items.SelectMany(i => i.Kind == ValueKind.List && depth > 0 ? Flatten(i, depth - 1).Items : [i]));
    }
}
