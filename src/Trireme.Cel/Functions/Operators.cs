using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Arithmetic, comparison, indexing and optionals.</summary>
internal static class Operators
{
    /// <summary>The types that have an order.</summary>
    public const string Ordered = "int uint double bool duration timestamp string bytes";

    private static readonly Measure s_shorter = (a, b) => Math.Max(Math.Min(a, b), 1) * 0.1;

    public static void AddTo(Library l)
    {
        l.Add("!_(bool): bool", a => !a[0].IsTrue);
        l.Add("-_(int): int", a => Fit(a[0], -a[0].Whole));
        l.Add("-_(double): double", a => -a[0].Double);
        l.AddEach("int uint", "_+_(#, #): #", a => Fit(a[0], a[0].Whole + a[1].Whole));
        l.AddEach("int uint", "_-_(#, #): #", a => Fit(a[0], a[0].Whole - a[1].Whole));
        l.AddEach("int uint", "_*_(#, #): #", a => Fit(a[0], a[0].Whole * a[1].Whole));
        l.AddEach("int uint", "_/_(#, #): #", a => a[1].Int == 0 ? Value.Error("division by zero") : Fit(a[0], a[0].Whole / a[1].Whole));
        l.AddEach("int uint", "_%_(#, #): #", a => a[1].Int == 0 ? Value.Error("modulus by zero") : Fit(a[0], a[0].Whole % a[1].Whole));
        l.Add("_+_(double, double): double", a => a[0].Double + a[1].Double);
        l.Add("_-_(double, double): double", a => a[0].Double - a[1].Double);
        l.Add("_*_(double, double): double", a => a[0].Double * a[1].Double);
        l.Add("_/_(double, double): double", a => a[0].Double / a[1].Double);
        l.Add("_+_(string, string): string", a => a[0].Text + a[1].Text, (a, b) => (a + b) * 0.1, (a, b) => a + b);
        l.Add("_+_(bytes, bytes): bytes", a => (byte[])[.. a[0].Bytes, .. a[1].Bytes], (a, b) => (a + b) * 0.1, (a, b) => a + b);
        l.Add("_+_(list(A), list(A)): list(A)", a => Join(a[0], a[1]), size: (a, b) => a + b);

        l.Add("_==_(A, A): bool", a => a[0] == a[1], s_shorter);
        l.Add("_!=_(A, A): bool", a => a[0] != a[1], s_shorter);
        var pairs = string.Join(' ', Ordered.Split(' ').Select(type => $"{type},{type}")) + " int,uint int,double uint,int uint,double double,int double,uint";
        l.AddEach(pairs, "_<_(#): bool", a => a[0].CompareTo(a[1]) < 0, s_shorter);
        l.AddEach(pairs, "_<=_(#): bool", a => a[0].CompareTo(a[1]) <= 0, s_shorter);
        l.AddEach(pairs, "_>_(#): bool", a => a[0].CompareTo(a[1]) > 0, s_shorter);
        l.AddEach(pairs, "_>=_(#): bool", a => a[0].CompareTo(a[1]) >= 0, s_shorter);

        l.Add("@in(A, list(A)): bool", a => a[1].IndexOf(a[0]) >= 0, (_, items) => items);
        l.Add("@in(K, map(K, V)): bool", a => Find(a[1], a[0]) is not null);
        l.AddEach("bytes list(A) map(K,V)", "size(#): int | .size(#): int", a => a[0].Size);

        l.AddEach("list(V),int map(K,V),K", "_[_](#): V", a => Select(a[0], a[1], isOptional: false));
        l.AddEach("list(V),int map(K,V),K", "_[?_](#): optional_type(V)", a => Select(a[0], a[1], isOptional: true));
        l.AddEach("optional_type(list(V)),int optional_type(map(K,V)),K", "_[_](#): optional_type(V) | _[?_](#): optional_type(V)", a => Select(a[0], a[1], isOptional: true));

        l.Add("optional.of(A): optional_type(A)", a => Value.Optional(a[0]));
        l.Add("optional.ofNonZeroValue(A): optional_type(A)", a => (a[0].Holder is null ? a[0].Whole == 0 : a[0].Size == 0) ? Value.None : Value.Optional(a[0]));
        l.Add("optional.none(): optional_type(A)", _ => Value.None);
        l.Add(".hasValue(optional_type(A)): bool", a => a[0].Content is not null);
        l.Add(".value(optional_type(A)): A", a => a[0].Content ?? Value.Error("optional.none() dereference"));
        l.Add(".or(optional_type(A), optional_type(A)): optional_type(A)", a => a[0].Content is null ? a[1] : a[0]);
        l.Add(".orValue(optional_type(A), A): A", a => a[0].Content ?? a[1]);
    }

    /// <summary>A field, an entry or an item. Of an optional it is an optional.</summary>
    public static Value Select(Value from, Value key, bool isOptional) => from.Kind switch
    {
        ValueKind.Error => from,
        ValueKind.Optional => from.Content is { } content ? Select(content, key, isOptional || content.Kind is ValueKind.Map or ValueKind.List) : from,
        _ when isOptional => Value.Optional(Find(from, key)),
        _ => Find(from, key) ?? Value.Error(from.Kind == ValueKind.List ? $"index out of bounds: {key}" : $"no such key: {key}"),
    };

    /// <summary>The same; null when it is not there.</summary>
    public static Value? Find(Value from, Value key)
    {
        Work.Spend(key.Size);
        return from.Kind switch
        {
            ValueKind.Error => from,
            ValueKind.Map => from.Find(key),
            ValueKind.List when !key.IsNumber || !double.IsInteger(key.Double) => Value.Error($"unsupported index type '{key.TypeName}' in list"),
            ValueKind.List when key.Double >= 0 && key.Double < from.Count => from.At((int)key.Double),
            ValueKind.Optional when from.Content is { } content => Find(content, key),
            _ => default(Value?),
        };
    }

    /// <summary>An integer of the same sort as another.</summary>
    public static Value Fit(Value like, Int128 number) => like.Kind == ValueKind.Uint
        ? number >= 0 && number <= ulong.MaxValue ? (ulong)number : Value.Error("unsigned integer overflow")
        : number >= long.MinValue && number <= long.MaxValue ? (long)number : Value.Error("integer overflow");

    // Where order does not count, an item takes the place of its like.
    private static Value Join(Value left, Value right)
    {
        var all = Value.List(left.Items.Concat(right.Items));
        return left.Identity is { } identity ? Value.Of(ValueKind.List, all.Items.GroupBy(identity).Select(g => g.Last()).ToList(), new ListShape(identity)) : all;
    }
}
