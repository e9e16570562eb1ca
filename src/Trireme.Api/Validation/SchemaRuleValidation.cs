using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Schema;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.Api.Validation;

/// <summary>Whether a definition may have the CEL rules and the defaults of one schema: they compile, fit, and cannot cost too much.</summary>
internal sealed class SchemaRuleValidation(List<FieldError> errors, EmulatedVersion version)
{
    private const double RuleLimit = 10_000_000;
    private const double SchemaLimit = 100_000_000;

    private static readonly string[] s_reasons = ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

    private readonly List<(FieldPath Path, double Cost)> _costs = [];
    private readonly CostBudget _budget = new(KubernetesLibrary.Budget);

    public void Validate(SchemaNode root, FieldPath path)
    {
        Walk(root, path, 1, null);
        if (_costs.Sum(c => c.Cost) is > SchemaLimit and var total)
        {
            errors.AddRange(_costs.Where(c => c.Cost >= SchemaLimit / 100).OrderByDescending(c => c.Cost).Take(4)
                .Select(c => FieldError.Forbidden(c.Path, "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema")));
            errors.Add(TooDear(path, "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema", total / SchemaLimit));
        }
    }

    /// <param name="schema">A node.</param>
    /// <param name="path">Its place in the definition.</param>
    /// <param name="times">How many values it can have in one object; null for as many as a request holds.</param>
    /// <param name="withoutPast">The outermost list around it whose items have no keys.</param>
    private void Walk(SchemaNode schema, FieldPath path, double? times, FieldPath? withoutPast)
    {
        var rules = SchemaRules.Of(schema);
        foreach (var (index, (rule, program, message)) in (version.IsEarlier ? rules.Compile(KubernetesLibrary.AbsentIn(version)) : rules.Own).Index())
        {
            var at = path.Child("x-kubernetes-validations").Index(index);
            if ((WrongField(rule, rules, at) ?? WrongProgram(rule, program, message, at, withoutPast)) is { } error)
            {
                errors.Add(error);
                if (rule.OptionalOldSelf && program.Error is not null && WrongField(rule, rules, at) is null)
                {
                    errors.Add(NeedlessOldSelf(at));
                }

                continue;
            }

            Count(at, "rule", program.EstimatedCost * (times ?? DocumentShape.RequestBytes / (DocumentShape.Of(schema).LeastBytes + 1)));
            Count(at, "messageExpression", message?.EstimatedCost ?? 0);
        }

        foreach (var field in schema.Fields.Where(f => f.Schema.TypeName is null))
        {
            Walk(field.Schema, path.Child("properties").Key(field.Name), times, withoutPast);
            if (field.Default is { } value && errors.Count == 0)
            {
                CheckDefault(value, field.Schema, path.Child("properties").Key(field.Name).Child("default"));
            }
        }

        if (schema is { Kind: SchemaKind.List, Items: { } items })
        {
            Walk(items, path.Child("items"), times * schema.Constraints?.MaxItems, withoutPast ?? (schema.ListType == ListType.Map ? null : path));
        }
        else if (schema.Items is { } values)
        {
            Walk(values, path.Child("additionalProperties"), times * schema.Constraints?.MaxProperties, withoutPast);
        }
    }

    private void CheckDefault(ApiNode value, SchemaNode schema, FieldPath path)
    {
        if (value is ApiObject fields && ObjectDecoder.Decode(fields.Clone(), schema, isCustom: true).UnknownFields.Count > 0)
        {
            errors.Add(FieldError.Invalid(path, value, "must not have unknown fields"));
        }

        errors.AddRange(StructuralValidator.Validate(value, schema).Select(e => e with
        {
            Field = e.Field == "<nil>" ? path.ToString() : $"{path}.{e.Field}",
            Body = e.Body.Replace("<nil>", "", StringComparison.Ordinal),
        }));
        if (errors.Count == 0)
        {
            SchemaRules.Of(schema).Check(value, null, path, errors, budget: _budget);
        }
    }

    private static FieldError? WrongField(ValidationRule rule, SchemaRules rules, FieldPath at) => rule switch
    {
        _ when string.IsNullOrWhiteSpace(rule.Rule) => FieldError.Required(at.Child("rule"), "rule is not specified"),
        { Message: [_, ..] text } when string.IsNullOrWhiteSpace(text) => FieldError.Invalid(at.Child("message"), text, "must be non-empty if specified"),
        { Message: { } text } when text.Trim().Contains('\n', StringComparison.Ordinal) => FieldError.Invalid(at.Child("message"), text, "must not contain line breaks"),
        { Message: null or "" } when rule.Rule.Trim().Contains('\n', StringComparison.Ordinal) => FieldError.Required(at.Child("message"), "message must be specified if rule contains line breaks"),
        { Reason: { } reason } when !s_reasons.Contains(reason) => FieldError.NotSupported(at.Child("reason"), reason, s_reasons),
        _ when rules.Follow(rule.FieldPath, at) is null => FieldError.Invalid(at.Child("fieldPath"), rule.FieldPath, "must be a valid path"),
        _ => null,
    };

    private static FieldError? WrongProgram(ValidationRule rule, CelProgram program, CelProgram? message, FieldPath at, FieldPath? withoutPast) => (program, message) switch
    {
        ({ Error: { } error }, _) => FieldError.Invalid(at.Child("rule"), Shown(rule), "compilation failed: " + error),
        ({ Type.Kind: not ValueKind.Bool }, _) => FieldError.Invalid(at.Child("rule"), Shown(rule), "cel expression must evaluate to a bool"),
        (_, { Error: { } error }) => FieldError.Invalid(at.Child("messageExpression"), Shown(rule), "messageExpression compilation failed: " + error),
        (_, { Type.Kind: not ValueKind.String }) => FieldError.Invalid(at.Child("messageExpression"), Shown(rule), "messageExpression must evaluate to a string"),
        _ when withoutPast is not null && program.Uses("oldSelf") =>
            FieldError.Invalid(at.Child("rule"), rule.Rule, $"oldSelf cannot be used on the uncorrelatable portion of the schema within {withoutPast}"),
        _ when rule.OptionalOldSelf && !program.Uses("oldSelf") => NeedlessOldSelf(at),
        _ => null,
    };

    private static FieldError NeedlessOldSelf(FieldPath at) => FieldError.Invalid(at.Child("optionalOldSelf"), true, "may not be set if oldSelf is not used in rule");

    private void Count(FieldPath rule, string field, double cost)
    {
        _costs.Add((rule.Child(field), cost));
        if (cost > RuleLimit)
        {
            errors.Add(TooDear(rule.Child(field), $"estimated {field} cost", cost / RuleLimit));
        }
    }

    private static FieldError TooDear(FieldPath path, string what, double factor) => FieldError.Forbidden(
        path,
        $"{what} exceeds budget by factor of {(factor > 100 ? "more than 100" : factor.ToString(factor < 1.5 ? "F6" : "F1", CultureInfo.InvariantCulture))}x"
        + " (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)");

    private static ApiObject Shown(ValidationRule rule) => new()
    {
        { "Rule", rule.Rule }, { "Message", rule.Message ?? "" }, { "MessageExpression", rule.MessageExpression ?? "" }, { "Reason", rule.Reason }, { "FieldPath", rule.FieldPath ?? "" },
        { "OptionalOldSelf", rule.OptionalOldSelf ? ApiScalar.True : ApiScalar.Null },
    };
}
