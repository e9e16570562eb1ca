using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Api.Selectors;

/// <summary>
/// A share of a resource's objects (KEP-5866): those whose uid, or namespace, has its hash in one of some ranges.
/// It is written <c>shardRange(object.metadata.uid, '0x0000000000000000', '0x8000000000000000') || ...</c>.
/// </summary>
public sealed partial class ShardSelector
{
    private const string Uid = "object.metadata.uid";
    private const string Namespace = "object.metadata.namespace";

    private readonly string _field;
    private readonly (UInt128 Start, UInt128 End)[] _ranges;

    private ShardSelector(string field, (UInt128, UInt128)[] ranges) => (_field, _ranges) = (field, ranges);

    /// <summary>Reads a selector: of CEL only calls of <c>shardRange</c>, <c>||</c> and parentheses.</summary>
    /// <param name="text">As in the query.</param>
    /// <param name="selector">Null when it is none.</param>
    /// <param name="error">Why it is none.</param>
    public static bool TryParse(string text, [NotNullWhen(true)] out ShardSelector? selector, [NotNullWhen(false)] out string? error)
    {
        try
        {
            (selector, error) = (Parse(text), null);
            return true;
        }
        catch (FormatException e)
        {
            (selector, error) = (null, "invalid shard selector: " + e.Message);
            return false;
        }
    }

    /// <summary>Whether an object is in the shard. A field that it has not counts as empty.</summary>
    /// <param name="metadata">The JSON of its metadata.</param>
    public bool Matches(ReadOnlySpan<byte> metadata)
    {
        var name = _field == Uid ? "uid" : "namespace";
        var raw = ObjectScanner.GetRaw(metadata, name);
        var hash = Fnv1a.Hash(raw is not [(byte)'"', .. var text, _] ? [] : text.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(ObjectScanner.GetString(metadata, name)!) : text);
        foreach (var (start, end) in _ranges)
        {
            if (start <= hash && hash < end)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>As a list repeats it in <c>shardInfo</c>; has nothing that JSON must escape.</summary>
    public override string ToString() => string.Join(" || ", _ranges.Select(r => $"shardRange({_field}, '{Hex(r.Start)}', '{Hex(r.End)}')"));

    private static string Hex(UInt128 bound) => "0x" + bound.ToString("x16", CultureInfo.InvariantCulture);

    private static ShardSelector Parse(string text)
    {
        Demand(!string.IsNullOrWhiteSpace(text), "empty shard selector is not allowed; omit the parameter for unfiltered lists");
        var (ranges, field, depth) = (new List<(UInt128, UInt128)>(), (string?)null, 0);
        foreach (var term in text.Split("||"))
        {
            var call = Call().Match(term);
            depth += term.AsSpan().Count('(') - term.AsSpan().Count(')');
            Demand(call.Success && depth >= 0, "expected shardRange() call or || operator");
            Demand(call.Groups[1].Value == "shardRange", $"unsupported function \"{call.Groups[1].Value}\"; only shardRange() and || are allowed");
            var arguments = string.IsNullOrWhiteSpace(call.Groups[2].Value) ? [] : call.Groups[2].Value.Split(',', StringSplitOptions.TrimEntries);
            Demand(arguments.Length == 3, $"shardRange() requires exactly 3 arguments, got {arguments.Length}");
            Demand(arguments[0] is Uid or Namespace, $"unsupported field path \"{arguments[0]}\"; supported: {Uid}, {Namespace}");
            var (start, end) = (Bound(arguments[1], "hexStart"), Bound(arguments[2], "hexEnd"));
            Demand(start < end, $"shard range start {Hex(start)} must be less than end {Hex(end)}");
            Demand((field ??= arguments[0]) == arguments[0], $"all shard ranges must use the same field, got \"{field}\" and \"{arguments[0]}\"");
            ranges.Add((start, end));
        }

        Demand(depth == 0, "missing ')'");
        return new ShardSelector(field!, [.. ranges]);
    }

    private static UInt128 Bound(string literal, string name)
    {
        Demand(literal is ['\'', .., '\''] or ['"', .., '"'], $"{name} must be a string literal (e.g. '0xff')");
        var text = literal[1..^1];
        Demand(text.StartsWith("0x", StringComparison.Ordinal), $"{name} must have '0x' prefix, got \"{text}\"");
        var digits = text[2..];
        Demand(digits.Length > 0, $"{name}: hex value is required after '0x'");
        Demand(digits.Length <= 17, $"{name}: hex value too long ({digits.Length} chars, max 17): \"{digits}\"");
        Demand(digits.All(char.IsAsciiHexDigitLower), $"{name}: invalid hex character \"{digits.FirstOrDefault(c => !char.IsAsciiHexDigitLower(c))}\" in \"{text}\"");
        Demand(digits.Length >= 16, $"{name} must be a 0x-prefixed 16-digit hex value, got \"{text}\" (did you mean \"0x{digits.PadLeft(16, '0')}\"?)");
        Demand(digits is { Length: 16 } or "10000000000000000", $"{name}: 17-digit hex value must be '0x10000000000000000' (2^64), got \"{text}\"");
        return UInt128.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    private static void Demand(bool holds, string otherwise)
    {
        if (!holds)
        {
            throw new FormatException(otherwise);
        }
    }

    [GeneratedRegex(@"^[\s(]*(\w+)\s*\(([^()]*)\)[\s)]*$")]
    private static partial Regex Call();
}
