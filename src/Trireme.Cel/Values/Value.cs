using System.Globalization;

namespace Trireme.Cel.Values;

/// <summary>What a <see cref="Value"/> is.</summary>
public enum ValueKind
{
    Null,
    Bool,
    Int,
    Uint,
    Double,
    String,
    Bytes,
    Duration,
    Timestamp,
    List,
    Map,
    Type,
    Optional,

    /// <summary>Of a library: an <see cref="OpaqueValue"/>.</summary>
    Opaque,

    /// <summary>No value; <see cref="Value.Text"/> says why.</summary>
    Error,
}

/// <summary>A value of a library's own type, such as an address. Two are equal as records are.</summary>
public abstract record OpaqueValue(CelType Type);

/// <summary>A value of CEL; the default is null. Numbers, and parts of documents, take no memory of their own. Equality is CEL's: 1 is 1.0.</summary>
public readonly struct Value : IEquatable<Value>
{
    internal const long Billion = 1_000_000_000;

    private const int BytesAtOnce = 32;

    private readonly int _nanoseconds;
    private readonly Shape? _shape;

    private Value(ValueKind kind, long bits, object? holder = null, Shape? shape = null, int nanoseconds = 0) => (Kind, Int, Holder, _shape, _nanoseconds) = (kind, bits, holder, shape, nanoseconds);

    /// <summary>The optional without a value.</summary>
    public static Value None => new(ValueKind.Optional, 0);

    public ValueKind Kind { get; }

    /// <summary>Of a duration its nanoseconds, of a timestamp the seconds since 1970.</summary>
    public long Int { get; }

    /// <summary>The object behind it, if any.</summary>
    public object? Holder { get; }

    public bool IsError => Kind == ValueKind.Error;

    public bool IsTrue => Kind == ValueKind.Bool && Int != 0;

    public ulong Uint => (ulong)Int;

    /// <summary>Of any number.</summary>
    public double Double => Kind switch { ValueKind.Int => Int, ValueKind.Uint => Uint, _ => BitConverter.Int64BitsToDouble(Int) };

    /// <summary>Of a string or an error; of a type its name.</summary>
    /// <exception cref="CelException">It is something else.</exception>
    public string Text => Holder as string ?? throw new CelException("no such overload");

    public byte[] Bytes => (byte[])Holder!;

    /// <summary>What an optional holds.</summary>
    public Value? Content => Holder as Value?;

    /// <summary>Of a list or a map.</summary>
    public int Count => _shape!.Count(Holder!);

    /// <summary>The items of a list, or the keys of a map.</summary>
    public IEnumerable<Value> Items => Enumerable.Range(0, Count).Select(At);

    public string TypeName => Kind switch { ValueKind.Opaque => ((OpaqueValue)Holder!).Type.Name, ValueKind.Error => "error", _ => CelType.Own[Kind].Name };

    internal bool IsNumber => Kind is ValueKind.Int or ValueKind.Uint or ValueKind.Double;

    /// <summary>An integer of either sort; a duration or a timestamp in nanoseconds.</summary>
    internal Int128 Whole => Kind switch { ValueKind.Uint => Uint, ValueKind.Timestamp => ((Int128)Int * Billion) + _nanoseconds, _ => Int };

    /// <summary>As costs count it.</summary>
    internal int Size => Holder switch { string text => text.Length, byte[] bytes => bytes.Length, _ => _shape?.Count(Holder!) ?? 1 };

    internal Func<Value, Value>? Identity => _shape?.Identity;

    public static implicit operator Value(bool value) => new(ValueKind.Bool, value ? 1 : 0);

    public static implicit operator Value(int value) => new(ValueKind.Int, value);

    public static implicit operator Value(long value) => new(ValueKind.Int, value);

    public static implicit operator Value(ulong value) => new(ValueKind.Uint, (long)value);

    public static implicit operator Value(double value) => new(ValueKind.Double, BitConverter.DoubleToInt64Bits(value));

    public static implicit operator Value(string value) => new(ValueKind.String, 0, value);

    public static implicit operator Value(byte[] value) => new(ValueKind.Bytes, 0, value);

    public static implicit operator Value(OpaqueValue value) => new(ValueKind.Opaque, 0, value);

    public static bool operator ==(Value left, Value right) => left.Equals(right);

    public static bool operator !=(Value left, Value right) => !left.Equals(right);

    public static Value Error(string message) => new(ValueKind.Error, 0, message);

    /// <summary>An optional that holds a value, or none.</summary>
    public static Value Optional(Value? value) => value is { IsError: true } error ? error : new(ValueKind.Optional, 0, value);

    /// <summary>A value for which so many bytes had to be read or made; they count against the evaluation that is under way.</summary>
    public static Value Made(Value value, int bytes)
    {
        Work.Spend(bytes);
        return value;
    }

    /// <summary>A list or a map that stays where it is.</summary>
    public static Value Of(ValueKind kind, object holder, Shape shape) => new(kind, 0, holder, shape);

    /// <summary>A list of texts.</summary>
    public static Value List(IEnumerable<string> items) => List(items.Select(text => (Value)text));

    /// <summary>An item of a list, or a key of a map.</summary>
    public Value At(int index) => _shape!.At(Holder!, index);

    /// <summary>The entry of a map; null when it has none.</summary>
    public Value? Find(Value key) => _shape!.Find(Holder!, key);

    /// <summary>The <see cref="OpaqueValue"/> that it is.</summary>
    public T As<T>()
        where T : OpaqueValue => (T)Holder!;

    public bool Equals(Value other)
    {
        if (IsNumber && other.IsNumber)
        {
            return Kind == ValueKind.Double || other.Kind == ValueKind.Double ? Double == other.Double : Whole == other.Whole;
        }

        if (Kind != other.Kind || Holder is null || other.Holder is null || Size != other.Size)
        {
            return Kind == other.Kind && Holder == other.Holder && Whole == other.Whole;
        }

        Work.Spend(4 + (_shape is null ? Size / BytesAtOnce : Size * 4L));
        return Kind switch
        {
            ValueKind.Bytes => Bytes.AsSpan().SequenceEqual(other.Bytes),
            ValueKind.List or ValueKind.Map => HasEntriesOf(other),
            _ => Holder.Equals(other.Holder),
        };
    }

    public override bool Equals(object? obj) => obj is Value other && Equals(other);

    public override int GetHashCode()
    {
        Work.Spend(4 + (Size / 4));
        return IsNumber ? HashCode.Combine((long)Double >> 32, (int)(long)Double) : Holder is string text ? text.GetHashCode(StringComparison.Ordinal) : HashCode.Combine(Kind, Int);
    }

    /// <summary>As <c>string()</c> gives it; of what has no text, its type.</summary>
    public override string ToString() => Kind switch
    {
        ValueKind.Null => "null",
        ValueKind.Bool => IsTrue ? "true" : "false",
        ValueKind.Int or ValueKind.Uint => Whole.ToString(CultureInfo.InvariantCulture),
        ValueKind.Double => Print(Double),
        ValueKind.Duration => string.Create(CultureInfo.InvariantCulture, $"{Int / (decimal)Billion:0.#########}s"),
        ValueKind.Timestamp => string.Create(CultureInfo.InvariantCulture, $"{DateTimeOffset.FromUnixTimeSeconds(Int):yyyy-MM-ddTHH:mm:ss}{$".{_nanoseconds:D9}".TrimEnd('0').TrimEnd('.')}Z"),
        _ => Holder as string ?? TypeName,
    };

    internal static Value Type(string name) => new(ValueKind.Type, 0, name);

    internal static Value Duration(Int128 nanoseconds) => nanoseconds < long.MinValue || nanoseconds > long.MaxValue ? Error("integer overflow") : new(ValueKind.Duration, (long)nanoseconds);

    internal static Value Timestamp(Int128 nanoseconds)
    {
        var rest = (int)(((nanoseconds % Billion) + Billion) % Billion);
        var seconds = (nanoseconds - rest) / Billion;
        return seconds < DateTimeOffset.MinValue.ToUnixTimeSeconds() || seconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds()
            ? Error("timestamp overflow")
            : new(ValueKind.Timestamp, (long)seconds, nanoseconds: rest);
    }

    internal static Value List(IEnumerable<Value> items)
    {
        var list = new List<Value>();
        foreach (var item in items)
        {
            Work.Spend(64);
            list.Add(item);
        }

        return Of(ValueKind.List, list, ListShape.Ordered);
    }

    internal static Value Map(OrderedDictionary<Value, Value> entries) => Of(ValueKind.Map, entries, MapShape.Instance);

    internal int IndexOf(Value item)
    {
        var index = 0;
        while (index < Count && At(index) != item)
        {
            index++;
        }

        Work.Spend(index * 4L);
        return index < Count ? index : -1;
    }

    /// <exception cref="CelException">They have no order.</exception>
    internal int CompareTo(Value other) => Kind switch
    {
        _ when IsNumber && other.IsNumber && (Kind == ValueKind.Double || other.Kind == ValueKind.Double) =>
            double.IsNaN(Double) || double.IsNaN(other.Double) ? throw new CelException("NaN values cannot be ordered") : Double.CompareTo(other.Double),
        _ when IsNumber && other.IsNumber => Whole.CompareTo(other.Whole),
        ValueKind.Bool or ValueKind.Duration or ValueKind.Timestamp when Kind == other.Kind => Whole.CompareTo(other.Whole),
        ValueKind.String when Kind == other.Kind => Compare(Text, other.Text),
        ValueKind.Bytes when Kind == other.Kind => Bytes.AsSpan().SequenceCompareTo(other.Bytes),
        _ => throw new CelException("no such overload"),
    };

    // By code points, of which those beyond 16 bits are the last.
    private static int Compare(string left, string right)
    {
        var same = left.AsSpan().CommonPrefixLength(right);
        Work.Spend(same / BytesAtOnce);
        return same == left.Length || same == right.Length ? left.Length - right.Length : (char.IsSurrogate(left[same]), left[same]).CompareTo((char.IsSurrogate(right[same]), right[same]));
    }

    // Go's %g.
    private static string Print(double number)
    {
        var shortest = number.ToString("R", CultureInfo.InvariantCulture);
        var digits = shortest.Split('E')[0].Replace(".", "", StringComparison.Ordinal).Trim('-', '0').Length;
        return double.IsInfinity(number) ? number > 0 ? "+Inf" : "-Inf"
            : number != 0 && Math.Abs(number) is < 1e-4 or >= 1e6 ? Scientific(number, digits - 1)
            : shortest;
    }

    /// <summary>With an exponent of at least two digits.</summary>
    internal static string Scientific(double number, int decimals) =>
        number.ToString($"e{decimals}", CultureInfo.InvariantCulture) is var text && text[^3] == '0' ? text.Remove(text.Length - 3, 1) : text;

    private bool HasEntriesOf(Value other)
    {
        for (var i = 0; i < Count; i++)
        {
            if (Kind == ValueKind.Map ? Find(At(i)) != other.Find(At(i)) : At(i) != other.At(i) && (Identity is null || other.IndexOf(At(i)) < 0))
            {
                return false;
            }
        }

        return true;
    }
}
