using Trireme.Cel.Evaluation;
using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel.Compiling;

/// <content>What looks like a call, and does not evaluate its arguments first.</content>
internal sealed partial class Compiler
{
    private Compiled? Macro(Expr e) => (e.Form, e.Name, e.Parts) switch
    {
        (Form.Call, "_||_" or "_&&_", _) => Logic(Array.ConvertAll(e.Parts, Condition), e.Name == "_||_"),
        (Form.Call, "_?_:_", _) => Conditional(e, Array.ConvertAll(e.Parts, Compile)),
        (Form.Call, "has", [var field]) => field is { Form: Form.Field, IsOptional: false }
            ? Field(field, isTest: true)
            : throw new CelException("invalid argument to has() macro", field.Offset),
        (Form.Call, _, _) => null,
        (_, "all", { Length: 3 or 4 }) => Comprehend(e, Gathering.All, e.Parts.Length - 2, null, e.Parts[^1]),
        (_, "exists", { Length: 3 or 4 }) => Comprehend(e, Gathering.Any, e.Parts.Length - 2, null, e.Parts[^1]),
        (_, "exists_one" or "existsOne", { Length: 3 or 4 }) => Comprehend(e, Gathering.ExactlyOne, e.Parts.Length - 2, e.Parts[^1], e.Parts[1]),
        (_, "filter", [_, var item, var filter]) => Comprehend(e, Gathering.List, 1, filter, item),
        (_, "sortBy", [_, _, var key]) => Comprehend(e, Gathering.Sorted, 1, null, key),
        (_, "map", [_, _, .. { Length: < 2 } filter, var body]) => Comprehend(e, Gathering.List, 1, filter.FirstOrDefault(), body),
        (_, "transformList", [_, _, _, .. { Length: < 2 } filter, var body]) => Comprehend(e, Gathering.List, 2, filter.FirstOrDefault(), body),
        (_, "transformMap", [_, _, _, .. { Length: < 2 } filter, var body]) => Comprehend(e, Gathering.Map, 2, filter.FirstOrDefault(), body),
        (_, "transformMapEntry", [_, _, _, .. { Length: < 2 } filter, var body]) => Comprehend(e, Gathering.Entries, 2, filter.FirstOrDefault(), body),
        (_, "optMap" or "optFlatMap", [var source, var name, var body]) => Bind(name, source, body, unwraps: true, wraps: e.Name == "optMap"),
        (_, "bind", _) when environment.HasBindings => FurtherMacro(e),
        _ => environment.Library.IsOfSpecification ? FurtherMacro(e) : null,
    };

    private Compiled? FurtherMacro(Expr e) => (e.Parts[0].DottedName, e.Name, e.Parts[1..]) switch
    {
        ("cel", "bind", [var name, var source, var body]) => Bind(name, source, body, unwraps: false, wraps: false),
        ("cel", "block", [var values, var body]) => Compile(values.Parts.Index().Reverse()
            .Aggregate(body, (inner, value) => new(Form.Method, e.Offset, "bind", e.Parts[0], new(Form.Name, e.Offset, $"@index:{value.Index}"), value.Item, inner))),
        ("cel", "index" or "iterVar", _) => Named(NameOf(e)),
        ("math", "greatest" or "least", not [{ Form: Form.List or Form.Name or Form.Field }] and var numbers) => Call(e with { Parts = [e.Parts[0], new(Form.List, e.Offset, "", numbers)] }),
        _ => null,
    };

    private static Compiled Logic(Compiled[] operands, bool deciding) => new(new Logic([.. operands.Select(o => o.Node)], deciding), CelType.Bool, operands.Sum(o => o.Cost));

    private Compiled Condition(Expr expr) => Compile(expr) is var compiled && Types.TryUnify((CelType.Bool, compiled.Type)) ? compiled : throw Mismatch(CelType.Bool, compiled.Type, expr);

    private Compiled Conditional(Expr expr, Compiled[] parts) => Types.TryUnify((CelType.Bool, parts[0].Type), (parts[1].Type, parts[2].Type))
        ? new(new Conditional(parts[0].Node, parts[1].Node, parts[2].Node), Types.Wider(parts[1].Type, parts[2].Type), parts[0].Cost + Math.Max(parts[1].Cost, parts[2].Cost))
        {
            Size = Math.Max(parts[1].Size, parts[2].Size),
        }
        : throw NoOverload(expr, parts);

    private Compiled Comprehend(Expr expr, Gathering gathering, int variables, Expr? filterExpr, Expr bodyExpr)
    {
        var range = Compile(expr.Parts[0]);
        CelType[] types = range.Type switch
        {
            { Kind: ValueKind.List, Parameters: [var item] } => variables == 1 ? [item] : [CelType.Int, item],
            { Kind: ValueKind.Map, Fields: null } => [.. range.Type.Parameters],
            { Kind: null } => [CelType.Dyn, CelType.Dyn],
            _ => throw new CelException($"expression of type '{Print(range.Type)}' cannot be range of a comprehension (must be list, map, or dynamic)", expr.Parts[0].Offset),
        };
        var slot = _scope.Count;
        var (filter, body) = Within(
            expr.Parts[1..(1 + variables)].Select(NameOf).Zip(types),
            () => (filterExpr is null ? null : Condition(filterExpr), gathering is Gathering.All or Gathering.Any ? Condition(bodyExpr) : Compile(bodyExpr)));
        var type = gathering switch
        {
            Gathering.List => CelType.List(body.Type),
            Gathering.Map => CelType.Map(types[0], body.Type),
            Gathering.Entries => body.Type,
            Gathering.Sorted => range.Type,
            _ => CelType.Bool,
        };
        var cost = range.Cost + 1 + (range.Size * (Comprehension.CostOfStep(gathering) + body.Cost + (filter?.Cost ?? 0)));
        return new(new Comprehension(gathering, range.Node, slot, variables == 2, filter?.Node, body.Node), type, Math.Min(cost, long.MaxValue)) { Size = type == CelType.Bool ? 1 : range.Size };
    }

    private Compiled Bind(Expr name, Expr sourceExpr, Expr bodyExpr, bool unwraps, bool wraps)
    {
        var source = Compile(sourceExpr);
        var body = Within([(NameOf(name), unwraps ? ContentOf(source.Type, sourceExpr) : source.Type)], () => Compile(bodyExpr));
        return new(new Binding(source.Node, _scope.Count, body.Node, unwraps, wraps), wraps ? CelType.Optional(body.Type) : body.Type, source.Cost + body.Cost);
    }

    private T Within<T>(IEnumerable<(string, CelType)> variables, Func<T> compile)
    {
        var outer = _scope.Count;
        _scope.AddRange(variables);
        Slots = Math.Max(Slots, _scope.Count);
        var result = compile();
        _scope.RemoveRange(outer, _scope.Count - outer);
        return result;
    }

    private string NameOf(Expr expr) => expr.Form == Form.Name ? expr.Name
        : environment.Library.IsOfSpecification && expr.Parts is [{ DottedName: "cel" }, .. var numbers] ? $"@{expr.Name}:{string.Join(':', numbers.Select(n => n.Value))}"
        : throw new CelException("argument must be a simple name", expr.Offset);
}
