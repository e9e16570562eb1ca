using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Schema;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.Api.Validation;

/// <summary>The <c>x-kubernetes-validations</c> at and below one node of a schema (KEP-2876), compiled once. Thread-safe.</summary>
/// <remarks>What an update leaves as it was may break a rule that has come since (KEP-4008): that is a warning.</remarks>
internal sealed partial class SchemaRules
{
    private static readonly ConditionalWeakTable<SchemaNode, SchemaRules> s_compiled = [];

    private readonly SchemaNode _schema;
    private readonly DocumentShape _shape;
    private readonly (string Name, SchemaRules Rules)[] _fields;
    private readonly SchemaRules? _items;

    private SchemaRules(SchemaNode schema)
    {
        (_schema, _shape) = (schema, DocumentShape.Of(schema));
        _fields = schema.TypeName is null ? [.. schema.Fields.Select(f => (f.Name, Rules: Of(f.Schema))).Where(f => !f.Rules.IsEmpty)] : [];
        _items = schema.Items is { } items && Of(items) is { IsEmpty: false } below ? below : null;
        Own = Compile([]);
    }

    /// <summary>Those of the node itself.</summary>
    public (ValidationRule Rule, CelProgram Program, CelProgram? Message)[] Own { get; }

    public bool IsEmpty => Own.Length == 0 && _fields.Length == 0 && _items is null;

    public static SchemaRules Of(SchemaNode schema) => s_compiled.GetValue(schema, static s => new(s));

    /// <summary>Those of the node itself, as if some functions were not there.</summary>
    public (ValidationRule Rule, CelProgram Program, CelProgram? Message)[] Compile(IReadOnlyList<string> absent) =>
    [
        .. from rule in _schema.Constraints?.Rules ?? []
           let oldSelf = rule.OptionalOldSelf ? CelType.Optional(_shape.Type) : _shape.Type
           let environment = new CelEnvironment(KubernetesLibrary.Functions, ("self", _shape.Type), ("oldSelf", oldSelf)) { Absent = absent }
           select (rule, environment.Compile(rule.Rule), string.IsNullOrEmpty(rule.MessageExpression) ? null : environment.Compile(rule.MessageExpression)),
    ];

    /// <summary>Adds what the rules refuse, unless the errors that are there would make them meaningless or too dear.</summary>
    public void Check(ApiNode value, ApiNode? old, FieldPath path, List<FieldError> errors, Action<string>? warn = null, CostBudget? budget = null)
    {
        if (IsEmpty)
        {
            return;
        }

        if (errors.Exists(e => e.Type is FieldErrorType.Required or FieldErrorType.NotSupported or FieldErrorType.TooLong or FieldErrorType.TooMany or FieldErrorType.TypeInvalid))
        {
            errors.Add(FieldError.Invalid(FieldPath.Root, null, "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation"));
            return;
        }

        Walk(value, old, (value, old), path, new Run(errors, warn, budget ?? new(KubernetesLibrary.Budget)));
    }

    /// <summary>Where a rule's <c>fieldPath</c> leads from this node; null when the schema has no such place.</summary>
    public FieldPath? Follow(string? fieldPath, FieldPath from)
    {
        var (match, schema) = (Steps().Match(fieldPath ?? ""), _schema);
        foreach (var name in match.Groups[1].Captures.Select(c => c.Value.Replace(@"\'", "'", StringComparison.Ordinal)))
        {
            (schema, from) = schema?.Kind == SchemaKind.Map ? (schema.Items, from.Key(name)) : (schema?.Field(name), from.Child(name));
        }

        return match.Success && schema is not null ? from : null;
    }

    // Of what has no past of its own, the nearest thing around it that has one says whether it has changed.
    private void Walk(ApiNode? value, ApiNode? old, (ApiNode Now, ApiNode? Before) around, FieldPath path, Run run)
    {
        if (value is null or { Kind: JsonValueKind.Null } || FieldError.AreEnough(run.Errors))
        {
            return;
        }

        around = old is null ? around : (value, old);
        foreach (var own in Own)
        {
            var isTransition = own.Program.Uses("oldSelf");
            if (run.Budget.Left >= 0 && (!isTransition || old is not null || own.Rule.OptionalOldSelf) && Judge(own, value, old, path, run.Budget) is var (error, isRefusal))
            {
                run.Add(error, isForgiven: isRefusal && !isTransition && run.IsUnchanged(around));
            }
        }

        foreach (var (name, rules) in _fields)
        {
            rules.Walk(value[name], old?[name], around, path.Child(name), run);
        }

        if (_items is not null && value is ApiArray list)
        {
            var earlier = _schema.Correlate(old);
            for (var i = 0; i < list.Count; i++)
            {
                _items.Walk(list[i], earlier(list[i]), around, path.Index(i), run);
            }
        }
        else if (_items is not null)
        {
            foreach (var (key, entry) in value.AsObject() ?? [])
            {
                _items.Walk(entry, old?[key], around, path.Key(key), run);
            }
        }
    }

    private (FieldError Error, bool IsRefusal)? Judge((ValidationRule, CelProgram, CelProgram?) own, ApiNode value, ApiNode? old, FieldPath path, CostBudget budget)
    {
        var (rule, program, message) = own;
        var (self, oldSelf) = (_shape.Read(value), !rule.OptionalOldSelf ? _shape.Read(old) : old is null ? Value.None : Value.Optional(_shape.Read(old)));
        var result = program.Evaluate(budget, self, oldSelf);
        if (result.IsTrue && budget.Left >= 0)
        {
            return null;
        }

        var named = (string.IsNullOrEmpty(rule.Message) ? rule.Rule : rule.Message).Trim();
        var said = result.IsError ? null : KubernetesLibrary.MessageOf(message?.Evaluate(budget, self, oldSelf));
        if (result.IsError || budget.Left < 0)
        {
            return (FieldError.Invalid(path, _schema.Kind is SchemaKind.IntOrString or SchemaKind.Any ? "" : StructuralValidator.TypeName(_schema.Kind), result.ToString() switch
            {
                _ when budget.Left < 0 => KubernetesLibrary.OutOfBudget,
                "no such overload" => $"'no such overload': call arguments did not match a supported operator, function or macro signature for rule: {named}",
                var why when why.StartsWith("operation cancelled", StringComparison.Ordinal) => $"'{why}': call cost exceeds limit for rule: {named}",
                var why => $"{why} evaluating rule: {named}",
            }), false);
        }

        var (at, text) = (Follow(rule.FieldPath, path) ?? path, said ?? (string.IsNullOrEmpty(rule.Message) ? $"failed rule: {named}" : named));
        return (rule.Reason switch
        {
            "FieldValueForbidden" => FieldError.Forbidden(at, text),
            "FieldValueRequired" => FieldError.Required(at, text),
            "FieldValueDuplicate" => value is ApiScalar ? FieldError.Duplicate(at, value) : new(FieldErrorType.Duplicate, at.ToString(), "Duplicate value"),
            _ => value is ApiScalar ? FieldError.Invalid(at, value, text) : FieldError.InvalidWhole(at, text),
        }, true);
    }

    [GeneratedRegex(@"\A(?:\.(?<1>[^.\[\]]+)|\['(?<1>(?:[^'\\]|\\.)*)'\])*\z")]
    private static partial Regex Steps();

    private sealed record Run(List<FieldError> Errors, Action<string>? Warn, CostBudget Budget)
    {
        private Dictionary<ApiNode, bool>? _compared;

        public bool IsUnchanged((ApiNode Now, ApiNode? Before) pair) =>
            (_compared ??= []).TryGetValue(pair.Now, out var isSame) && pair.Now is not ApiScalar ? isSame : _compared[pair.Now] = ApiNode.DeepEquals(pair.Now, pair.Before);

        public void Add(FieldError error, bool isForgiven)
        {
            if (isForgiven)
            {
                Warn?.Invoke(error.ToString());
            }
            else if (!FieldError.AreEnough(Errors))
            {
                Errors.Add(error);
            }
        }
    }
}
