using Trireme.Cel.Evaluation;
using Trireme.Cel.Functions;
using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel.Compiling;

/// <summary>A part of an expression, with its type, the most that it costs, and the largest that it is.</summary>
internal sealed record Compiled(Node Node, CelType Type, double Cost)
{
    public double Size { get; init; } = Type.MaxSize;
}

/// <summary>In one walk: names to slots, calls to overloads, types, and the estimate of cost. Where a size is not known it counts as none: what Kubernetes accepts must be accepted.</summary>
internal sealed partial class Compiler(CelEnvironment environment)
{
    private readonly List<(string Name, CelType Type)> _scope = [.. environment.Variables];
    private bool _mayMix = environment.Library.IsOfSpecification;

    public Inference Types { get; } = new();

    /// <summary>The environment's variables that were met.</summary>
    public HashSet<string> Used { get; } = [];

    public int Slots { get; private set; } = environment.Variables.Count;

    /// <summary>Wrong names and types. A part that has one is taken for <c>dyn</c>, so that it is not the cause of more.</summary>
    public List<CelException> Errors { get; } = [];

    /// <exception cref="CelException">There are more <see cref="Errors"/> than are told.</exception>
    public Compiled Compile(Expr expr)
    {
        Work.Spend(1);
        var scope = _scope.Count;
        try
        {
            var compiled = expr.Form switch
            {
                Form.Literal => new Compiled(new Constant(expr.Value), CelType.Own[expr.Value.Kind], 0) { Size = expr.Value.Size },
                Form.Name => Named(expr.Name) ?? throw Undeclared(expr),
                Form.Field => (expr is { DottedName: { } name, IsOptional: false } ? Named(name) : null) ?? Field(expr, isTest: false),
                Form.List or Form.Map => WellKnownMessage(expr) ?? Collection(expr),
                _ when environment.Absent.Contains(expr.Name) => throw Undeclared(expr),
                _ => Macro(expr) ?? Call(expr),
            };
            return compiled with { Type = environment.IsChecked ? Types.Resolve(compiled.Type) : CelType.Dyn };
        }
        catch (CelException e) when (!environment.IsChecked || Errors.Count < CelException.MostTold)
        {
            _scope.RemoveRange(scope, _scope.Count - scope);
            if (environment.IsChecked)
            {
                Errors.Add(e);
            }

            return new(new Constant(Value.Error(e.Message)), CelType.Dyn, 0);
        }
    }

    // A comprehension's variable hides all that begins with its name. Then the longest name in the container counts.
    private Compiled? Named(string name)
    {
        var globals = environment.Variables.Count;
        if (_scope.FindLastIndex(v => v.Name == name.Split('.')[0]) is var local && local >= globals)
        {
            return _scope[local].Name == name ? new(new Variable(local), _scope[local].Type, 1) : null;
        }

        var container = name[0] == '.' ? [] : environment.Container.Split('.', StringSplitOptions.RemoveEmptyEntries);
        for (var depth = container.Length; depth >= 0; depth--)
        {
            var whole = string.Join('.', [.. container[..depth], name.TrimStart('.')]);
            if (_scope.FindIndex(0, globals, v => v.Name == whole) is >= 0 and var slot)
            {
                Used.Add(whole);
                return new(new Variable(slot), _scope[slot].Type, 1);
            }
        }

        return environment.Library.HasType(name) ? new(new Constant(Value.Type(name)), CelType.Type, 0)
            : WellKnownName(name) == "NullValue.NULL_VALUE" ? new(new Constant(0L), CelType.Int, 0)
            : null;
    }

    private Compiled Field(Expr expr, bool isTest)
    {
        var from = Compile(expr.Parts[0]);
        var isOptional = from.Type.Kind == ValueKind.Optional;
        var type = (isOptional ? from.Type.Parameters[0] : from.Type) switch
        {
            { Fields: { } fields } => fields(expr.Name) ?? throw new CelException($"undefined field '{expr.Name}'", expr.Offset),
            { Kind: ValueKind.Map } map => map.Parameters[1],
            { Kind: null } => CelType.Dyn,
            var other => throw new CelException($"type '{Print(other)}' does not support field selection", expr.Offset),
        };
        return isTest
            ? new(new Presence(from.Node, expr.Name), CelType.Bool, from.Cost)
            : new(new Selection(from.Node, new Constant(expr.Name), expr.IsOptional), isOptional || expr.IsOptional ? CelType.Optional(type) : type, from.Cost + (from.Type.IsDyn ? 0 : 1));
    }

    private Compiled Collection(Expr expr)
    {
        var isList = expr.Form == Form.List;
        var parts = expr.Parts.Select(p => (Expr: p, Compiled: Compile(p))).ToList();
        var keys = parts.Where((_, i) => !isList && i % 2 == 0).ToList();
        var values = parts.Where((_, i) => isList || i % 2 == 1).ToList();
        var type = isList ? CelType.List(Common(values))
            : expr.Name.Length == 0 ? CelType.Map(Common(keys), Common(values))
            : environment.Objects?.Invoke(expr.Name) ?? throw (Named(expr.Name) is { Node: Variable } other ? new($"'{Print(other.Type)}' is not a type", expr.Offset) : Undeclared(expr));
        foreach (var (key, value) in keys.Zip(values).Where(_ => type.Fields is not null))
        {
            if (type.Fields!(key.Expr.Value.Text) is var field && (field is null || !Types.TryUnify((field, ContentOf(value)))))
            {
                throw new CelException($"expected type of field '{key.Expr.Value}' is '{field}' but provided type is '{Print(value.Compiled.Type)}'", key.Expr.Offset);
            }
        }

        var cost = isList ? 10 : 30;
        Node node = new Collection(isList ? null : [.. keys.Select(k => k.Compiled.Node)], [.. values.Select(v => (v.Compiled.Node, v.Expr.MayBeAbsent))], cost);
        return new(parts.TrueForAll(p => p.Compiled.Node is Constant) ? Fold(node) : node, type, cost + parts.Sum(p => p.Compiled.Cost)) { Size = values.Count };
    }

    private CelType Common(List<(Expr Expr, Compiled Compiled)> items) => items.Aggregate(Inference.Unknown(), (common, item) =>
        ContentOf(item) is var type && Types.TryUnify((common, type)) ? Types.Wider(common, type) : _mayMix ? CelType.Dyn : throw Mismatch(common, type, item.Expr));

    private CelType ContentOf((Expr Expr, Compiled Compiled) item) => item.Expr.MayBeAbsent ? ContentOf(item.Compiled.Type, item.Expr) : item.Compiled.Type;

    private CelType ContentOf(CelType optional, Expr at) =>
        optional.Kind switch { ValueKind.Optional => optional.Parameters[0], null => CelType.Dyn, _ => throw Mismatch(CelType.Optional(optional), optional, at) };

    private Compiled Call(Expr expr)
    {
        if (expr.Form == Form.Method && $"{expr.Parts[0].DottedName}.{expr.Name}" is var whole && environment.Library.Find(whole) is not null)
        {
            expr = new Expr(Form.Call, expr.Offset, whole, expr.Parts[1..]);
        }

        // What is formatted is of any types.
        (var mayMix, _mayMix) = (_mayMix, _mayMix || expr.Name == "format");
        var arguments = Array.ConvertAll(expr.Parts, Compile);
        _mayMix = mayMix;
        var (overloads, type) = Choose(expr, arguments);
        var (first, second) = (arguments.ElementAtOrDefault(0)?.Size ?? 0, arguments.ElementAtOrDefault(1)?.Size ?? 0);
        Node node = expr.Name is "_[_]" or "_[?_]"
            ? new Selection(arguments[0].Node, arguments[1].Node, expr.Name == "_[?_]")
            : new Call([.. overloads], [.. arguments.Select(a => a.Node)], isFallback: expr.Name is "or" or "orValue");
        return new(WithLiterals(expr, node), type, arguments.Sum(a => a.Cost) + Math.Ceiling(overloads.Min(o => o.Cost?.Invoke(first, second) ?? 1)))
        {
            Size = overloads[0].Size?.Invoke(first, second) ?? type.MaxSize,
        };
    }

    // With arguments of type dyn several may fit; their values decide then.
    private (List<Overload> Overloads, CelType Result) Choose(Expr expr, Compiled[] arguments)
    {
        var (fitting, result) = (new List<Overload>(), CelType.Dyn);
        foreach (var overload in environment.Library.Find(expr.Name.TrimStart('.')) ?? throw Undeclared(expr))
        {
            var letters = new Dictionary<string, CelType>();
            if (overload.IsMethod == (expr.Form == Form.Method) && overload.Parameters.Length == arguments.Length
                && Types.TryUnify(overload.Parameters.Zip(arguments, (p, a) => (Inference.Instance(p, letters), a.Type))))
            {
                var type = Types.Resolve(Inference.Instance(overload.Result, letters), isFinal: arguments.Any(a => a.Type.IsDyn));
                result = fitting.Count == 0 || result.ToString() == type.ToString() ? type : CelType.Dyn;
                fitting.Add(overload);
            }
        }

        return fitting.Count > 0 ? (fitting, result) : throw NoOverload(expr, arguments);
    }

    // Patterns and times that stand in the expression are read once, and a wrong one is found now.
    private static Node WithLiterals(Expr call, Node node)
    {
        if (call is { Name: "matches" or "find" or "findAll", Parts: [_, { Value.Kind: ValueKind.String } pattern, ..] } && Texts.Pattern(pattern.Value.Text) is null)
        {
            throw new CelException($"invalid {call.Name} argument", pattern.Offset);
        }

        return call is not { Name: "duration" or "timestamp", Parts: [{ Form: Form.Literal } time] } ? node
            : Fold(node) is { Value.IsError: false } folded ? folded
            : throw new CelException($"invalid {call.Name} argument", time.Offset);
    }

    private static Constant Fold(Node node)
    {
        var frame = new Frame([], long.MaxValue);
        return new Constant(node.Evaluate(ref frame));
    }

    private string Print(CelType type) => Types.Resolve(type, isFinal: true).ToString().Replace("null_type", "null", StringComparison.Ordinal)
        .Replace(CelType.Duration.Name, "duration", StringComparison.Ordinal).Replace(CelType.Timestamp.Name, "timestamp", StringComparison.Ordinal);

    private CelException NoOverload(Expr call, Compiled[] arguments)
    {
        var types = Array.ConvertAll(arguments, a => Print(a.Type));
        var applied = call.Form == Form.Method ? $"{types[0]}.({string.Join(", ", types[1..])})" : $"({string.Join(", ", types)})";
        return new($"found no matching overload for '{call.Name}' applied to '{applied}'", call.Offset);
    }

    private CelException Mismatch(CelType expected, CelType found, Expr at) => new($"expected type '{Print(expected)}' but found '{Print(found)}'", at.Offset);

    private CelException Undeclared(Expr expr) => new($"undeclared reference to '{expr.Name}' (in container '{environment.Container}')", expr.Offset);
}
