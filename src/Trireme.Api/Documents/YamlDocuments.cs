using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Trireme.Api.Documents;

/// <summary>YAML to documents and back, with the scalars that Kubernetes' tools read (YAML 1.1 booleans, 1.2 numbers). No reflection: parser events only.</summary>
public static partial class YamlDocuments
{
    /// <summary>Reads a stream of YAML documents; empty ones are skipped. JSON is YAML too.</summary>
    /// <param name="yaml">The text.</param>
    /// <param name="duplicateFields">Takes a message for each key given twice in one mapping: <c>line 10: key "env" already set in map</c>.</param>
    /// <exception cref="ApiDocumentException">The text is no YAML, or a document is no object.</exception>
    public static IReadOnlyList<ApiDocument> ParseAll(string yaml, ICollection<string>? duplicateFields = null) =>
        [.. ParseRoots(yaml, duplicateFields, asWritten: false).Select(root => new ApiDocument(root))];

    /// <summary>Reads exactly one document.</summary>
    /// <exception cref="ApiDocumentException">The text is no YAML, or holds no or several documents.</exception>
    public static ApiDocument Parse(string yaml, ICollection<string>? duplicateFields = null) => new(Single(ParseRoots(yaml, duplicateFields, asWritten: false)));

    /// <summary>Reads exactly one document from UTF-8.</summary>
    /// <exception cref="ApiDocumentException">The bytes are no YAML, or hold no or several documents.</exception>
    public static ApiDocument Parse(ReadOnlySpan<byte> utf8, ICollection<string>? duplicateFields = null) =>
        Parse(Encoding.UTF8.GetString(utf8), duplicateFields);

    /// <summary>
    /// Reads exactly one document of settings, whose reader knows the type of each: every scalar that is not null is the text that somebody wrote, be it
    /// <c>no</c> or <c>007</c>.
    /// </summary>
    /// <exception cref="ApiDocumentException">The text is no YAML, or holds no or several documents.</exception>
    public static ApiObject ParseSettings(string yaml) => Single(ParseRoots(yaml, duplicates: null, asWritten: true));

    /// <summary>Writes one document as YAML; ends with a line break.</summary>
    public static string ToYaml(ApiNode node)
    {
        using var text = new StringWriter(CultureInfo.InvariantCulture) { NewLine = "\n" };
        var emitter = new Emitter(text, new EmitterSettings(bestIndent: 2, bestWidth: int.MaxValue, isCanonical: false, maxSimpleKeyLength: 1024));
        emitter.Emit(new StreamStart());
        emitter.Emit(new DocumentStart());
        Emit(emitter, node);
        emitter.Emit(new DocumentEnd(isImplicit: true));
        emitter.Emit(new StreamEnd());
        return text.ToString().Replace("\r\n", "\n", StringComparison.Ordinal);
    }

    private static ApiObject Single(List<ApiObject> roots) =>
        roots.Count == 1 ? roots[0] : throw new ApiDocumentException($"error converting YAML to JSON: expected one document, found {roots.Count}");

    /// <summary>Every document, also those that are no objects.</summary>
    /// <exception cref="ApiDocumentException">It is no YAML.</exception>
    public static IReadOnlyList<ApiNode> ParseValues(string yaml) => ParseValues(yaml, duplicates: null, asWritten: false);

    private static List<ApiObject> ParseRoots(string yaml, ICollection<string>? duplicates, bool asWritten) =>
        ParseValues(yaml, duplicates, asWritten).ConvertAll(node => node as ApiObject
            ?? throw new ApiDocumentException($"error unmarshaling JSON: while decoding JSON: json: cannot unmarshal {node.GoKind} into Go value of type map[string]interface {{}}"));

    private static List<ApiNode> ParseValues(string yaml, ICollection<string>? duplicates, bool asWritten)
    {
        try
        {
            var documents = new YamlReader(asWritten ? YamlDialect.Settings : YamlDialect.Api, CancellationToken.None).Read(yaml);
            foreach (var duplicate in documents.SelectMany(document => document.Duplicates))
            {
                duplicates?.Add($"line {duplicate.Line}: key \"{duplicate.Key}\" already set in map");
            }

            return documents.ConvertAll(document => document.Root);
        }
        catch (ApiDocumentException e)
        {
            throw new ApiDocumentException($"error converting YAML to JSON: yaml: {e.Message}", e);
        }
    }

    internal static ApiNode ReadScalar(Scalar scalar)
    {
        var text = scalar.Value;
        var tag = scalar.Tag.IsEmpty ? "" : scalar.Tag.Value;
        if (tag is "tag:yaml.org,2002:str" or "!" || tag.StartsWith('!') || (tag.Length == 0 && scalar.Style != ScalarStyle.Plain))
        {
            return ApiScalar.String(text);
        }

        if (tag == "tag:yaml.org,2002:binary")
        {
            var bytes = new byte[text.Length];
            return Base64Text.TryDecode(text, bytes, out var length)
                ? ApiScalar.String(Encoding.UTF8.GetString(bytes, 0, length))
                : throw new ApiDocumentException("!!binary value contains invalid base64 data");
        }

        switch (text)
        {
            case "" or "~" or "null" or "Null" or "NULL":
                return ApiScalar.Null;
            // The booleans of YAML 1.1. For y and n see YamlDialect.
            case "true" or "True" or "TRUE" or "yes" or "Yes" or "YES" or "on" or "On" or "ON":
                return ApiScalar.True;
            case "false" or "False" or "FALSE" or "no" or "No" or "NO" or "off" or "Off" or "OFF":
                return ApiScalar.False;
        }

        return ReadNumber(text) ?? ApiScalar.String(text);
    }

    private static ApiScalar? ReadNumber(string text)
    {
        if (text.Length == 0 || !(char.IsAsciiDigit(text[0]) || text[0] is '-' or '+' or '.'))
        {
            return null;
        }

        if (JsonNumber().IsMatch(text))
        {
            return ApiScalar.NumberText(text);
        }

        var plain = text.Replace("_", "", StringComparison.Ordinal);
        var negative = plain.StartsWith('-');
        var digits = plain.TrimStart('+', '-');
        if (plain.Length - digits.Length > 1 || digits.Length == 0)
        {
            return null;
        }

        try
        {
            long? whole = digits switch
            {
                ['0', 'x' or 'X', ..] => Convert.ToInt64(digits[2..], 16),
                ['0', 'b' or 'B', ..] => Convert.ToInt64(digits[2..], 2),
                ['0', 'o' or 'O', ..] => Convert.ToInt64(digits[2..], 8),
                // YAML 1.1: a leading zero is octal, which file modes (0644) rely on.
                ['0', _, ..] when digits.All(c => c is >= '0' and <= '7') => Convert.ToInt64(digits, 8),
                _ when digits.All(char.IsAsciiDigit) => long.Parse(digits, CultureInfo.InvariantCulture),
                _ => null,
            };
            if (whole is { } n)
            {
                return ApiScalar.Number(negative ? -n : n);
            }
        }
        catch (Exception e) when (e is FormatException or OverflowException or ArgumentException)
        {
            return null;
        }

        return YamlFloat().IsMatch(plain) && double.TryParse(plain, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) && double.IsFinite(number)
            ? ApiScalar.NumberText(number.ToString("R", CultureInfo.InvariantCulture))
            : null;
    }

    private static void Emit(Emitter emitter, ApiNode node)
    {
        switch (node)
        {
            case ApiObject o:
                emitter.Emit(new MappingStart(AnchorName.Empty, TagName.Empty, isImplicit: true, o.Count == 0 ? MappingStyle.Flow : MappingStyle.Block));
                foreach (var (name, value) in o)
                {
                    EmitString(emitter, name, isKey: true);
                    Emit(emitter, value);
                }

                emitter.Emit(new MappingEnd());
                break;
            case ApiArray a:
                emitter.Emit(new SequenceStart(AnchorName.Empty, TagName.Empty, isImplicit: true, a.Count == 0 ? SequenceStyle.Flow : SequenceStyle.Block));
                foreach (var item in a)
                {
                    Emit(emitter, item);
                }

                emitter.Emit(new SequenceEnd());
                break;
            case ApiScalar { Kind: System.Text.Json.JsonValueKind.String } text:
                EmitString(emitter, text.Text, isKey: false);
                break;
            case ApiScalar scalar:
                emitter.Emit(new Scalar(AnchorName.Empty, TagName.Empty, scalar.Text, ScalarStyle.Plain, isPlainImplicit: true, isQuotedImplicit: false));
                break;
        }
    }

    private static void EmitString(Emitter emitter, string text, bool isKey)
    {
        // Whatever would be read as something else than this string is quoted. So is what YamlDotNet would fold wrongly, and a key in which it would see an alias.
        var plain = new Scalar(AnchorName.Empty, TagName.Empty, text, ScalarStyle.Plain, isPlainImplicit: true, isQuotedImplicit: true);
        var style = text.Contains('\n', StringComparison.Ordinal) && IsLiteral(text) ? ScalarStyle.Literal
            : text.Any(c => char.IsControl(c) || c is '\u2028' or '\u2029') || (isKey && text.Contains(" *", StringComparison.Ordinal)) ? ScalarStyle.DoubleQuoted
            : ReadScalar(plain) is { Kind: System.Text.Json.JsonValueKind.String } && text is not ("<<" or "=" or "y" or "n" or "Y" or "N") && !YamlTime().IsMatch(text) ? ScalarStyle.Any
            : ScalarStyle.DoubleQuoted;
        emitter.Emit(new Scalar(AnchorName.Empty, TagName.Empty, text, style, isPlainImplicit: true, isQuotedImplicit: true));
    }

    private static bool IsLiteral(string text) =>
        !text.StartsWith(' ') && !text.StartsWith('\n') && !text.Contains('\t') && !text.Contains(" \n", StringComparison.Ordinal)
        && text.All(c => c == '\n' || (!char.IsControl(c) && !char.IsSurrogate(c) && c is not ('\u2028' or '\u2029' or '\u0085' or '\uFEFF')));

    [GeneratedRegex("^-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][-+]?[0-9]+)?\\z", RegexOptions.CultureInvariant)]
    private static partial Regex JsonNumber();

    [GeneratedRegex("^[-+]?(\\.[0-9]+|[0-9]+(\\.[0-9]*)?)([eE][-+]?[0-9]+)?\\z", RegexOptions.CultureInvariant)]
    private static partial Regex YamlFloat();

    /// <summary>What readers of YAML 1.1 take for a date, or for a number in base 60.</summary>
    [GeneratedRegex(@"^([0-9]{4}-[0-9]{1,2}-[0-9]{1,2}([Tt ][0-9]{1,2}:[0-9]{1,2}:[0-9]{1,2}[-+:.0-9Z]*)?|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?)\z", RegexOptions.CultureInvariant)]
    private static partial Regex YamlTime();
}
