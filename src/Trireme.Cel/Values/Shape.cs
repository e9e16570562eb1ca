namespace Trireme.Cel.Values;

/// <summary>How a list or a map is read out of whatever holds it, so that documents are neither copied nor wrapped.</summary>
public abstract class Shape
{
    /// <summary>Of a list whose order does not count: what tells one item from another. Null for any other.</summary>
    public virtual Func<Value, Value>? Identity => null;

    /// <summary>Items, or entries.</summary>
    public abstract int Count(object holder);

    /// <summary>An item of a list, or a key of a map.</summary>
    public abstract Value At(object holder, int index);

    /// <summary>The entry of a map; null when it has none.</summary>
    public virtual Value? Find(object holder, Value key) => null;
}

internal sealed class ListShape(Func<Value, Value>? identity) : Shape
{
    public static ListShape Ordered { get; } = new(null);

    public override Func<Value, Value>? Identity => identity;

    public override int Count(object holder) => ((List<Value>)holder).Count;

    public override Value At(object holder, int index) => ((List<Value>)holder)[index];
}

internal sealed class MapShape : Shape
{
    public static MapShape Instance { get; } = new();

    public override int Count(object holder) => ((OrderedDictionary<Value, Value>)holder).Count;

    public override Value At(object holder, int index) => ((OrderedDictionary<Value, Value>)holder).GetAt(index).Key;

    public override Value? Find(object holder, Value key) => ((OrderedDictionary<Value, Value>)holder).TryGetValue(key, out var value) ? value : default(Value?);
}
