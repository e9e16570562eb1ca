using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Trireme.Api.Validation;

namespace Trireme.Api.Routes;

/// <summary>Parses the values of route annotations. Each parser returns null for an invalid value.</summary>
public static partial class AnnotationValues
{
    internal const string RangesForm = "IP addresses or CIDRs separated by commas";

    /// <summary>The items of a comma-separated list.</summary>
    public static string[] Items(string? text) =>
        text?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) ?? [];

    /// <summary>Addresses and CIDRs.</summary>
    public static IPNetwork[]? Ranges(string? text)
    {
        List<IPNetwork> ranges = [];
        foreach (var item in Items(text))
        {
            if (AddressRules.TryParse(item, out var address))
            {
                ranges.Add(new IPNetwork(address, address.GetAddressBytes().Length * 8));
            }
            else if (AddressRules.TryParseAround(item, out var range))
            {
                ranges.Add(range);
            }
            else
            {
                return null;
            }
        }

        return [.. ranges];
    }

    /// <summary>A size such as <c>8m</c>, in bytes.</summary>
    public static long? Size(string? text)
    {
        var shift = text switch
        {
            [.., 'k' or 'K'] => 10,
            [.., 'm' or 'M'] => 20,
            [.., 'g' or 'G'] => 30,
            _ => 0,
        };
        var digits = shift == 0 ? text : text![..^1];
        return
            long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
            && count <= long.MaxValue >> shift
            ? count << shift
            : null;
    }

    /// <summary>Whether a text is an entry of <c>cors-allow-origin</c>.</summary>
    public static bool IsOrigin(string text) => Origin().IsMatch(text);

    internal static bool? Flag(string? text) =>
        text switch
        {
            "true" or "True" or "TRUE" or "t" or "T" or "1" => true,
            "false" or "False" or "FALSE" or "f" or "F" or "0" => false,
            _ => null,
        };

    internal static int? Number(string? text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    [GeneratedRegex(@"^(\*|null|[a-z][a-z-]*://(\*\.)?[a-zA-Z0-9.-]+(:[0-9]+)?)\z")]
    private static partial Regex Origin();
}
