using Trireme.Cel.Functions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Evaluation;

/// <summary>What a comprehension makes of its results.</summary>
internal enum Gathering
{
    All,
    Any,
    ExactlyOne,
    List,
    Map,
    Entries,
    Sorted,
}

/// <summary>The macros that go through a list or a map. With two variables, these are index and item, or key and value.</summary>
internal sealed class Comprehension(Gathering gathering, Node range, int slot, bool hasTwo, Node? filter, Node body) : Node
{
    /// <summary>What cel-go's expansion of the macro costs for each item, at least.</summary>
    public static int CostOfStep(Gathering gathering) => gathering switch { Gathering.All => 3, Gathering.Any => 4, _ => 1 };

    public override Value Evaluate(ref Frame frame)
    {
        var source = range.Evaluate(ref frame);
        if (source.Kind is not (ValueKind.List or ValueKind.Map))
        {
            return source.IsError ? source : Value.Error($"got '{source.TypeName}', expected iterable type");
        }

        if (gathering is not (Gathering.All or Gathering.Any))
        {
            return Gather(source, ref frame);
        }

        Value result = gathering == Gathering.All;
        for (var i = 0; i < source.Count; i++)
        {
            Bind(source, i, ref frame);
            if (Logic.Decides(body.Evaluate(ref frame), gathering == Gathering.Any, ref result))
            {
                break;
            }
        }

        return result;
    }

    private Value Gather(Value source, ref Frame frame)
    {
        var builder = new Builder(isMap: gathering is Gathering.Map or Gathering.Entries);
        for (var i = 0; i < source.Count; i++)
        {
            Bind(source, i, ref frame);
            var taken = filter?.Evaluate(ref frame) ?? true;
            if (taken.Kind != ValueKind.Bool)
            {
                return Unfit(taken);
            }

            if (taken.IsTrue && Add(builder, frame.Variables[slot], body.Evaluate(ref frame)) is { } error)
            {
                return error;
            }
        }

        return gathering switch { Gathering.ExactlyOne => builder.Result.Count == 1, Gathering.Sorted => Lists.Sort(source, builder.Result), _ => builder.Result };
    }

    private Value? Add(Builder builder, Value key, Value made)
    {
        var error = gathering != Gathering.Entries ? builder.Add(key, made) : made.Kind != ValueKind.Map ? Unfit(made) : default(Value?);
        for (var i = 0; gathering == Gathering.Entries && error is null && i < made.Count; i++)
        {
            error = builder.Add(made.At(i), made.Find(made.At(i)) ?? default);
        }

        return error;
    }

    private void Bind(Value source, int index, ref Frame frame)
    {
        frame.Charge(CostOfStep(gathering));
        var item = frame.Variables[slot] = source.At(index);
        if (hasTwo)
        {
            (frame.Variables[slot], frame.Variables[slot + 1]) = source.Kind == ValueKind.List ? ((Value)index, item) : (item, Operators.Find(source, item) ?? default);
        }
    }
}
