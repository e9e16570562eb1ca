using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary><c>'%s of %d'.format([...])</c>. Kubernetes has an earlier version than the specification, which quotes strings in lists and maps.</summary>
internal sealed partial class TextFormat(bool ofSpecification)
{
    private const string Escaped = "\a\b\f\n\r\t\v\\\"";

    public static string Quote(string text) => $"\"{string.Concat(text.Select(c => Escaped.IndexOf(c, StringComparison.Ordinal) is >= 0 and var index ? "\\" + "abfnrtv\\\""[index] : $"{c}"))}\"";

    public string Fill(string format, Value arguments)
    {
        var next = 0;
        return Clause().Replace(format, clause =>
        {
            var text = clause.Value == "%%" ? "%"
                : next < arguments.Count ? Format(clause.Groups[2].Value, clause.Groups[1].Success ? int.Parse(clause.Groups[1].Value, CultureInfo.InvariantCulture) : 6, arguments.At(next++))
                : throw new CelException($"index {next} out of range");
            Work.Spend(8L * text.Length);
            return text;
        });
    }

    private string Format(string verb, int precision, Value value) => (verb, value.Kind) switch
    {
        ("s", _) or ("d", ValueKind.Int or ValueKind.Uint or ValueKind.Double) => Plain(value),
        ("f" or "e", ValueKind.Double) when !double.IsFinite(value.Double) => Plain(value),
        ("f", _) when value.IsNumber => (precision < 16 ? RoundTie(value.Double, precision) : value.Double).ToString($"F{precision}", CultureInfo.InvariantCulture),
        ("e", _) when value.IsNumber => ofSpecification ? Value.Scientific(value.Double, precision) : AsPowerOfTen(Value.Scientific(value.Double, 6)).PadLeft(precision),
        ("X", _) => Format("x", precision, value).ToUpperInvariant(),
        ("b" or "o" or "x", ValueKind.Int or ValueKind.Uint) or ("b", ValueKind.Bool) =>
            (value.Whole < 0 ? "-" : "") + Convert.ToString((long)Int128.Abs(value.Whole), verb switch { "b" => 2, "o" => 8, _ => 16 }),
        ("x", ValueKind.String or ValueKind.Bytes) => Convert.ToHexStringLower(value.Kind == ValueKind.Bytes ? value.Bytes : Encoding.UTF8.GetBytes(value.Text)),
        ("d" or "f" or "e" or "b" or "o" or "x", _) => throw new CelException($"error during formatting: %{verb} cannot be used on {value.TypeName}"),
        _ => throw new CelException($"could not parse formatting clause: unrecognized formatting clause \"{verb}\""),
    };

    // Kubernetes' version prints for people, 1.500000×10⁻⁰³, and takes the precision for a width.
    private static string AsPowerOfTen(string scientific) => scientific.Split('e') is [var digits, var exponent]
        ? $"{digits}×10{string.Concat(exponent.TrimStart('+').Select(c => c == '-' ? '⁻' : "⁰¹²³⁴⁵⁶⁷⁸⁹"[c - '0']))}"
        : scientific;

    // What lies exactly between goes to the even digit.
    private static double RoundTie(double number, int precision) => double.IsInteger(Math.ScaleB(number, precision + 1)) ? Math.Round(number, precision, MidpointRounding.ToEven) : number;

    private string Plain(Value value) => value.Kind switch
    {
        ValueKind.Double => value.Double.ToString(CultureInfo.InvariantCulture),
        ValueKind.Bytes => Encoding.UTF8.GetString(value.Bytes),
        ValueKind.List => $"[{Texts.Join(", ", value.Items.Select(Inner))}]",
        ValueKind.Map => $"{{{Texts.Join(", ", value.Items.OrderBy(Inner, StringComparer.Ordinal).Select(k => Inner(k) + (ofSpecification ? ": " : ":") + Inner(value.Find(k) ?? default)))}}}",
        ValueKind.Optional or ValueKind.Opaque or ValueKind.Error => throw new CelException($"error during formatting: %s cannot be used on {value.TypeName}"),
        _ => value.ToString(),
    };

    private string Inner(Value value)
    {
        Work.Spend(32);
        return value.Kind == ValueKind.String && !ofSpecification ? Quote(value.Text) : Plain(value);
    }

    [GeneratedRegex(@"%(?:\.([0-9]{1,2}))?(.?)")]
    private static partial Regex Clause();
}
