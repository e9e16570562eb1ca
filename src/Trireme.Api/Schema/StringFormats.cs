using System.Buffers.Text;
using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Trireme.Cel.Functions;

namespace Trireme.Api.Schema;

/// <summary>The values of <c>format</c> that Kubernetes enforces; others only inform.</summary>
internal static partial class StringFormats
{
    public static bool Has(string text, string format) => Judge(text, format) != false;

    public static bool IsKnown(string format) => Judge("", format) is not null;

    private static bool? Judge(string text, string format) => format.Replace("-", "", StringComparison.Ordinal) switch
    {
        "datetime" => !Times.ParseTimestamp(text.ToUpperInvariant()).IsError,
        "date" => DateOnly.TryParseExact(text, "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.None, out _),
        "duration" => !Times.ParseDuration(text).IsError || Period().IsMatch(text),
        "uuid" or "uuid3" or "uuid4" or "uuid5" => (Guid.TryParseExact(text, "D", out var id) || Guid.TryParseExact(text, "N", out id)) && (format == "uuid" || id.Version == format[^1] - '0'),
        "ipv4" => text.Count(c => c == '.') == 3 && IPAddress.TryParse(text, out _),
        "ipv6" => text.Contains(':', StringComparison.Ordinal) && IPAddress.TryParse(text, out _),
        "cidr" => IPNetwork.TryParse(text, out _),
        "mac" => Mac().IsMatch(text),
        "uri" => Networks.IsUrl(text),
        "hostname" => NameRules.Dns1123Subdomain(text.ToLowerInvariant()).Count == 0,
        "k8sshortname" => NameRules.Dns1123Label(text).Count == 0,
        "k8slongname" => NameRules.Dns1123Subdomain(text).Count == 0,
        "byte" => Base64.IsValid(text),
        "email" => text.IndexOf('@', StringComparison.Ordinal) is > 0 and var at && at < text.Length - 1,
        "bsonobjectid" => text.Length == 24 && text.All(char.IsAsciiHexDigit),
        "hexcolor" => text.TrimStart('#') is { Length: 3 or 6 } digits && digits.All(char.IsAsciiHexDigit),
        "int32" or "int64" or "float" or "double" or "password" or "isbn" or "isbn10" or "isbn13" or "creditcard" or "ssn" or "rgbcolor" => true,
        _ => null,
    };

    [GeneratedRegex("[0-9] ?(?:[nuµm]?s|[mhdw]|hr|wk|(?:nano|micro|milli|sec|min|hour|day|week)[a-z]*)(?![a-z])", RegexOptions.IgnoreCase)]
    private static partial Regex Period();

    [GeneratedRegex(@"\A(?:[0-9a-f]{2}(?:(?:[-:][0-9a-f]{2}){5}|(?:[-:][0-9a-f]{2}){7})|[0-9a-f]{4}(?:\.[0-9a-f]{4}){2,3})\z", RegexOptions.IgnoreCase)]
    private static partial Regex Mac();
}
