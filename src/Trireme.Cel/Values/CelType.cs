namespace Trireme.Cel.Values;

/// <summary>A type as the checker knows it. Two are the same when name and parameters are.</summary>
/// <param name="name">As errors print it.</param>
/// <param name="kind">Of its values; null for <c>dyn</c> and for a type that is still to be inferred.</param>
/// <param name="parameters">Of a list, a map, an optional.</param>
public sealed class CelType(string name, ValueKind? kind, params CelType[] parameters)
{
    public static CelType Dyn { get; } = new("dyn", null);

    public static CelType Null { get; } = new("null_type", ValueKind.Null);

    public static CelType Bool { get; } = new("bool", ValueKind.Bool);

    public static CelType Int { get; } = new("int", ValueKind.Int);

    public static CelType Uint { get; } = new("uint", ValueKind.Uint);

    public static CelType Double { get; } = new("double", ValueKind.Double);

    public static CelType String { get; } = new("string", ValueKind.String);

    public static CelType Bytes { get; } = new("bytes", ValueKind.Bytes);

    public static CelType Duration { get; } = new("google.protobuf.Duration", ValueKind.Duration);

    public static CelType Timestamp { get; } = new("google.protobuf.Timestamp", ValueKind.Timestamp);

    public static CelType Type { get; } = new("type", ValueKind.Type);

    /// <summary>One for each kind of value that the language itself has.</summary>
    internal static IReadOnlyDictionary<ValueKind, CelType> Own { get; } =
        new[] { Null, Bool, Int, Uint, Double, String, Bytes, Duration, Timestamp, Type, List(Dyn), Map(Dyn, Dyn), Optional(Dyn) }.ToDictionary(t => t.Kind!.Value);

    public string Name { get; } = name;

    public ValueKind? Kind { get; } = kind;

    public IReadOnlyList<CelType> Parameters { get; } = parameters;

    /// <summary>Of an object: the type of a field, or null when it has no such. Null for all other types.</summary>
    public Func<string, CelType?>? Fields { get; private init; }

    /// <summary>The most items or bytes that a value can have, for estimates of cost; 0 where that is not known.</summary>
    public double MaxSize { get; private init; }

    internal bool IsDyn => Name == "dyn";

    internal bool IsVariable => Kind is null && !IsDyn;

    public static CelType List(CelType item) => new("list", ValueKind.List, item);

    public static CelType Map(CelType key, CelType value) => new("map", ValueKind.Map, key, value);

    public static CelType Optional(CelType value) => new("optional_type", ValueKind.Optional, value);

    /// <summary>A type with fields. Its values are maps.</summary>
    public static CelType Object(string name, Func<string, CelType?> fields) => new(name, ValueKind.Map) { Fields = fields };

    /// <summary>The same with a <see cref="MaxSize"/>.</summary>
    public CelType Bounded(double size) => new(Name, Kind, [.. Parameters]) { Fields = Fields, MaxSize = size };

    public override string ToString() => Parameters.Count == 0 ? Name : $"{Name}({string.Join(", ", Parameters)})";

    internal CelType With(Func<CelType, int, CelType> parameter) => Parameters.Count == 0 ? this : new(Name, Kind, [.. Parameters.Select(parameter)]) { MaxSize = MaxSize };
}
