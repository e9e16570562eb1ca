using Trireme.Api.Documents;
using Trireme.Api.Models.Authorization.V1;
using Trireme.Api.Selectors;
using Trireme.ApiServer.Requests;
using Trireme.Cel.Values;

namespace Trireme.ApiServer.Authz;

/// <summary>A question of authorization as the <c>spec</c> of a SubjectAccessReview: what a webhook is sent, and what its conditions see as <c>request</c>.</summary>
/// <remarks>A selector only narrows a question: what cannot be said of one is left out, and so more is asked for, never less (KEP-4601).</remarks>
internal static class AccessReviewSpec
{
    private static readonly CelType s_strings = CelType.List(CelType.String);

    private static readonly CelType s_selector = Object(
        "SelectorAttributes", "rawSelector", ("requirements", CelType.List(Object("SelectorRequirement", "key operator", ("values", s_strings)))));

    /// <summary>Of <see cref="Of"/>, so that a misspelt field is an error of the file and not of every request.</summary>
    public static CelType Type { get; } = Object(
        "SubjectAccessReviewSpec", "user uid", ("groups", s_strings), ("extra", CelType.Map(CelType.String, s_strings)), ("nonResourceAttributes", Object("NonResourceAttributes", "path verb")),
        ("resourceAttributes", Object("ResourceAttributes", "namespace verb group version resource subresource name", ("fieldSelector", s_selector), ("labelSelector", s_selector))));

    /// <summary>The spec in version v1. Empty fields are there too: conditions compare them.</summary>
    public static ApiObject Of(AuthorizationAttributes attributes)
    {
        var (user, extra) = (attributes.User, new ApiObject());
        foreach (var (key, values) in user.Extra.OrderBy(e => e.Key, StringComparer.Ordinal))
        {
            extra[key] = ApiArray.OfStrings(values);
        }

        return new ApiObject
        {
            ["resourceAttributes"] = !attributes.IsResourceRequest ? null : new ApiObject
            {
                ["namespace"] = attributes.Namespace,
                ["verb"] = attributes.Verb,
                ["group"] = attributes.Group,
                ["version"] = attributes.Version,
                ["resource"] = attributes.Resource,
                ["subresource"] = attributes.Subresource,
                ["name"] = attributes.Name,
                ["fieldSelector"] = Selector(Fields(attributes.FieldSelector)),
                ["labelSelector"] = Selector(Labels(attributes.LabelSelector)),
            },
            ["nonResourceAttributes"] = attributes.IsResourceRequest ? null : new ApiObject { { "path", attributes.Path }, { "verb", attributes.Verb } },
            ["user"] = user.Name,
            ["groups"] = ApiArray.OfStrings(user.Groups),
            ["extra"] = extra,
            ["uid"] = user.Uid,
        };
    }

    /// <summary>The selector of a review that a client sent, as text.</summary>
    public static string TextOf(FieldSelectorAttributes? selector) => selector?.RawSelector is { Length: > 0 } raw ? raw : string.Join(
        ',', (selector?.Requirements ?? []).Where(r => r is { Operator: "In" or "NotIn", Values.Count: 1 }).Select(r => new FieldRequirement(r.Key ?? "", r.Values![0], r.Operator == "In")));

    /// <inheritdoc cref="TextOf(FieldSelectorAttributes)"/>
    public static string TextOf(LabelSelectorAttributes? selector) => selector?.RawSelector is { Length: > 0 } raw
        ? raw
        : string.Join(',', (selector?.Requirements ?? []).Select(r => LabelRequirement.Of(r.Key, r.Operator, r.Values)).OfType<LabelRequirement>());

    private static IEnumerable<ApiNode> Fields(string text) => FieldRequirements.TryParse(text, out var selector, out _)
        ? selector.Requirements.Select(r => Requirement(r.Field, r.IsEqual ? LabelOperator.In : LabelOperator.NotIn, [r.Value]))
        : [];

    private static IEnumerable<ApiNode> Labels(string text) => LabelRequirements.TryParse(text, out var selector, out _)
        ? selector.Requirements.Where(r => r.Operator is not (LabelOperator.GreaterThan or LabelOperator.LessThan)).Select(r => Requirement(r.Key, r.Operator, r.Values))
        : [];

    private static ApiObject Requirement(string key, LabelOperator @operator, IEnumerable<string> values) =>
        new() { { "key", key }, { "operator", @operator.ToString() }, { "values", ApiArray.OfStrings(values) } };

    private static ApiObject? Selector(IEnumerable<ApiNode> requirements) => new ApiArray(requirements) is { Count: > 0 } some ? new() { { "requirements", some } } : null;

    private static CelType Object(string name, string texts, params (string Name, CelType Type)[] others) =>
        CelType.Object("kubernetes." + name, field => texts.Split(' ').Contains(field) ? CelType.String : Array.Find(others, f => f.Name == field).Type);
}
