using Trireme.Api.Schema;
using Trireme.Cel.Functions;
using Trireme.Cel.Values;

namespace Trireme.Api.Expressions;

/// <summary>CEL as Kubernetes has it: with quantities, formats and the authorizer.</summary>
public static class KubernetesLibrary
{
    /// <summary>What all rules of one object, or all expressions of one policy's binding, may cost.</summary>
    public const long Budget = 10_000_000;

    /// <summary>What is said when that is used up.</summary>
    public const string OutOfBudget = "validation failed due to running out of cost budget, no further validation rules will be run";

    private const int MaxMessageLength = 5 << 10;

    private static readonly (int Minor, string Functions)[] s_later = [(33, "semver isSemver"), (34, "distinct flatten range reverse slice sort sortBy")];

    private static readonly CelType s_quantity = new("kubernetes.Quantity", ValueKind.Opaque);
    private static readonly CelType s_format = new("kubernetes.NamedFormat", ValueKind.Opaque);

    private static readonly Dictionary<string, Func<string, IReadOnlyList<string>>> s_formats = new()
    {
        ["dns1123Label"] = NameRules.Dns1123Label,
        ["dns1123Subdomain"] = NameRules.Dns1123Subdomain,
        ["dns1035Label"] = NameRules.Dns1035Label,
        ["dns1123LabelPrefix"] = text => NameRules.Dns1123Label(Completed(text)),
        ["dns1123SubdomainPrefix"] = text => NameRules.Dns1123Subdomain(Completed(text)),
        ["dns1035LabelPrefix"] = text => NameRules.Dns1035Label(Completed(text)),
        ["qualifiedName"] = NameRules.QualifiedName,
        ["labelValue"] = NameRules.LabelValue,
        ["uri"] = text => StringFormats.Has(text, "uri") ? [] : [$"parse \"{text}\": invalid URI for request"],
        ["uuid"] = text => StringFormats.Has(text, "uuid") ? [] : ["does not match the UUID format"],
        ["byte"] = text => StringFormats.Has(text, "byte") ? [] : ["invalid base64"],
        ["date"] = text => StringFormats.Has(text, "date") ? [] : ["invalid date"],
        ["datetime"] = text => StringFormats.Has(text, "datetime") ? [] : ["invalid datetime"],
    };

    public static Library Functions { get; } = Create();

    /// <summary>The functions that a version refuses in new expressions. It waits one version with each, so that a cluster can go back.</summary>
    public static IReadOnlyList<string> AbsentIn(EmulatedVersion version) =>
        [.. s_later.Where(library => library.Minor > version.MinCompatibilityMinor).SelectMany(library => library.Functions.Split(' '))];

    /// <summary>What a messageExpression has given; null when that is no line that could be shown.</summary>
    public static string? MessageOf(Value? value) =>
        value is { Kind: ValueKind.String } text && text.Text.Trim() is { Length: > 0 and <= MaxMessageLength } message && !message.Contains('\n', StringComparison.Ordinal) ? message : null;

    private static Library Create()
    {
        var l = new Library();
        l.Add("quantity", s_quantity);
        l.Add("quantity(string): quantity", a => Quantity.TryParse(a[0].Text, out var number) ? new Amount(number) : Value.Error(Quantity.ComplaintAbout(a[0].Text)), Library.Reading);
        l.Add("isQuantity(string): bool", a => Quantity.TryParse(a[0].Text, out _), Library.Reading);
        l.Add("sign(quantity): int | .sign(quantity): int", a => Math.Sign(Of(a[0])));
        l.Add(".isGreaterThan(quantity, quantity): bool", a => Of(a[0]) > Of(a[1]));
        l.Add(".isLessThan(quantity, quantity): bool", a => Of(a[0]) < Of(a[1]));
        l.Add(".compareTo(quantity, quantity): int", a => Of(a[0]).CompareTo(Of(a[1])));
        l.Add(".isInteger(quantity): bool", a => IsInteger(Of(a[0])));
        l.Add(".asInteger(quantity): int", a => IsInteger(Of(a[0])) ? (long)Of(a[0]) : Value.Error("cannot convert value to integer"));
        l.Add(".asApproximateFloat(quantity): double", a => (double)Of(a[0]));
        l.Add(".add(quantity, quantity): quantity | .add(quantity, int): quantity", a => Sum(Of(a[0]), Of(a[1])));
        l.Add(".sub(quantity, quantity): quantity | .sub(quantity, int): quantity", a => Sum(Of(a[0]), -Of(a[1])));

        l.Add("format", s_format);
        s_formats.Keys.ToList().ForEach(name => l.Add($"format.{name}(): format", _ => new Format(name)));
        l.Add("format.named(string): optional_type(format)", a => s_formats.ContainsKey(a[0].Text) ? Value.Optional((Value)new Format(a[0].Text)) : Value.None);
        l.Add(
            ".validate(format, string): optional_type(list(string))",
            a => s_formats[a[0].As<Format>().Name](a[1].Text) is [_, ..] problems ? Value.Optional(Value.List(problems)) : Value.None,
            (_, length) => length * 0.8);

        l.Add("jsonpatch.escapeKey(string): string", a => a[0].Text.Replace("~", "~0", StringComparison.Ordinal).Replace("/", "~1", StringComparison.Ordinal), Library.Reading);
        AccessCheck.AddTo(l);
        return l;
    }

    private static decimal Of(Value value) => (value.Holder as Amount)?.Number ?? value.Int;

    private static Value Sum(decimal a, decimal b) => Math.Abs((double)a + (double)b) < 7e28 ? new Amount(a + b) : Value.Error("quantity overflow");

    private static bool IsInteger(decimal number) => decimal.IsInteger(number) && number is >= long.MinValue and <= long.MaxValue;

    private static string Completed(string prefix) => prefix is [_, .., '-'] ? prefix[..^1] + "a" : prefix;

    private sealed record Amount(decimal Number) : OpaqueValue(s_quantity);

    private sealed record Format(string Name) : OpaqueValue(s_format);
}
