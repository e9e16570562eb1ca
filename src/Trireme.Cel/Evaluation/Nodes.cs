using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Trireme.Cel.Functions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Evaluation;

/// <summary>The state of one evaluation.</summary>
internal ref struct Frame(Span<Value> variables, long limit)
{
    public readonly Span<Value> Variables = variables;

    public long Cost { get; private set; }

    public void Charge(double cost)
    {
        if ((Cost += (long)Math.Ceiling(cost)) > limit)
        {
            throw new CostException();
        }
    }
}

/// <summary>A compiled part of an expression. Errors are values.</summary>
internal abstract class Node
{
    protected static Value NoOverload => Value.Error("no such overload");

    public abstract Value Evaluate(ref Frame frame);

    protected static Value Unfit(Value value) => value.IsError ? value : NoOverload;
}

internal sealed class Constant(Value value) : Node
{
    public Value Value => value;

    public override Value Evaluate(ref Frame frame) => value;
}

internal sealed class Variable(int slot) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        frame.Charge(1);
        return frame.Variables[slot];
    }
}

internal sealed class Selection(Node from, Node key, bool isOptional) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        frame.Charge(1);
        var (holder, name) = (from.Evaluate(ref frame), key.Evaluate(ref frame));
        return name.IsError && !holder.IsError ? name : Operators.Select(holder, name, isOptional);
    }
}

internal sealed class Presence(Node from, string field) : Node
{
    public override Value Evaluate(ref Frame frame) => Operators.Find(from.Evaluate(ref frame), field) is { } found ? found.IsError ? found : true : false;
}

/// <summary><c>||</c>, which true decides, or <c>&amp;&amp;</c>, which false does: wherever it stands, and whatever errors the others are.</summary>
internal sealed class Logic(Node[] operands, bool deciding) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        Work.Spend(operands.Length);
        Value result = !deciding;
        foreach (var operand in operands)
        {
            if (Decides(operand.Evaluate(ref frame), deciding, ref result))
            {
                break;
            }
        }

        return result;
    }

    public static bool Decides(Value value, bool deciding, ref Value result)
    {
        var decides = value.Kind == ValueKind.Bool && value.IsTrue == deciding;
        result = decides ? value : value.Kind == ValueKind.Bool || result.IsError ? result : Unfit(value);
        return decides;
    }
}

internal sealed class Conditional(Node condition, Node then, Node otherwise) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        Work.Spend(1);
        return condition.Evaluate(ref frame) is var value && value.Kind == ValueKind.Bool ? (value.IsTrue ? then : otherwise).Evaluate(ref frame) : Unfit(value);
    }
}

/// <summary>A call of the first overload that takes the values. <c>or</c> and <c>orValue</c> do not look at what they do not need.</summary>
internal sealed class Call(Overload[] overloads, Node[] arguments, bool isFallback) : Node
{
    private const int WorkOfException = 10_000;

    public override Value Evaluate(ref Frame frame)
    {
        var room = default(InlineArray4<Value>);
        var values = room[..arguments.Length];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = isFallback && values[0].Content is not null ? values[0] : arguments[i].Evaluate(ref frame);
            if (values[i].IsError)
            {
                return values[i];
            }
        }

        var (first, second) = (room[0].Size, room[1].Size);
        foreach (var overload in overloads)
        {
            if (Takes(overload, values))
            {
                frame.Charge(overload.Cost?.Invoke(first, second) ?? 1);
                Work.Spend(8 + (overload.Cost is null && room[0].Kind == ValueKind.String ? first : 0));
                return Invoke(overload.Body, values);
            }
        }

        frame.Charge(1);
        return NoOverload;
    }

    private static Value Invoke(Body body, ReadOnlySpan<Value> values)
    {
        try
        {
            return body(values);
        }
        catch (Exception e) when (e is CelException or RegexMatchTimeoutException)
        {
            Work.Spend(e is CelException ? WorkOfException + e.Message.Length : int.MaxValue);
            return Value.Error(e.Message);
        }
    }

    private static bool Takes(Overload overload, ReadOnlySpan<Value> values)
    {
        for (var i = 0; i < values.Length; i++)
        {
            if (overload.Parameters[i] is { Kind: { } kind } type && (kind != values[i].Kind || (kind == ValueKind.Opaque && type.Name != values[i].TypeName)))
            {
                return false;
            }
        }

        return true;
    }
}

/// <summary>Makes a list, or a map where there are keys.</summary>
internal sealed class Collection(Node[]? keys, (Node Node, bool MayBeAbsent)[] values, int cost) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        frame.Charge(cost);
        var builder = new Builder(isMap: keys is not null);
        for (var i = 0; i < values.Length; i++)
        {
            var (key, value) = (keys?[i].Evaluate(ref frame) ?? default, values[i].Node.Evaluate(ref frame));
            if ((!values[i].MayBeAbsent ? value : value.Kind == ValueKind.Optional ? value.Content : Unfit(value)) is { } present && builder.Add(key, present) is { } error)
            {
                return error;
            }
        }

        return builder.Result;
    }
}

internal readonly struct Builder(bool isMap)
{
    private readonly OrderedDictionary<Value, Value>? _entries = isMap ? [] : null;
    private readonly List<Value>? _items = isMap ? null : [];

    public Value Result => _entries is null ? Value.Of(ValueKind.List, _items!, ListShape.Ordered) : Value.Map(_entries);

    /// <returns>An error, or null.</returns>
    public Value? Add(Value key, Value value)
    {
        Work.Spend(64);
        _items?.Add(value);
        return key.IsError ? key
            : value.IsError ? value
            : _entries is not null && key.Kind is not (ValueKind.Bool or ValueKind.Int or ValueKind.Uint or ValueKind.String) ? Value.Error("unsupported key type")
            : _entries?.TryAdd(key, value) == false ? Value.Error($"insert failed: key {key} already exists")
            : default(Value?);
    }
}

/// <summary>Gives a value a name within a body; with <paramref name="unwraps"/> the value of an optional, if it has one.</summary>
internal sealed class Binding(Node source, int slot, Node body, bool unwraps, bool wraps) : Node
{
    public override Value Evaluate(ref Frame frame)
    {
        var value = source.Evaluate(ref frame);
        if ((unwraps ? value.Content : value) is not { } bound)
        {
            return value.Kind == ValueKind.Optional ? value : Unfit(value);
        }

        frame.Variables[slot] = bound;
        return wraps ? Value.Optional(body.Evaluate(ref frame)) : body.Evaluate(ref frame);
    }
}
