using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Validation;
using Trireme.Cluster.Reboots;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>The values that a kind of setting takes: their spellings, their validation and their JSON Schema.</summary>
internal sealed record SettingSyntax
{
    private const string DottedDecimal = "write an IPv4 address as four decimal numbers without leading zeros";
    private const string Octet = "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])";
    private const string AddressPattern = $@"({Octet}(\.{Octet}){{3}}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]+)";
    private const string EndpointPattern = @"([-A-Za-z0-9.]+|\[[0-9A-Fa-f:.]+\]):[0-9]{1,5}";

    public static SettingSyntax Text { get; } = new();

    public static SettingSyntax List { get; } = new() { IsList = true };

    public static SettingSyntax Words { get; } = new() { IsList = true, Separator = ' ' };

    public static SettingSyntax Boolean { get; } =
        OneOf("true", "false") with
        {
            Respell = RespellBoolean,
            Choices = [],
            JsonType = "boolean",
            Pattern = "[Tt][Rr][Uu][Ee]|[Ff][Aa][Ll][Ss][Ee]|[Yy]([Ee][Ss])?|[Nn][Oo]?|[Oo]([Nn]|[Ff][Ff])",
        };

    public static SettingSyntax Duration { get; } =
        new("a duration such as 90s, 6h or 30d", text => GoDuration.TryParse(text, out var time) && time.Ticks >= 0)
        {
            Respell = FileFields.DaysToHours,
            Pattern = @"\+?(0|([0-9.]+(ns|[uµμm]?s|m|h|d))+)",
            JsonType = "integer",
            Range = (0, 0),
        };

    public static SettingSyntax AbsolutePath { get; } = new("an absolute path", Path.IsPathRooted) { Pattern = "/.*" };

    public static SettingSyntax NodeName { get; } =
        new()
        {
            Check = CheckNodeName,
            Pattern = "[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?",
            JsonType = "number",
        };

    public static SettingSyntax LabelValue { get; } =
        new()
        {
            Check = CheckLabelValue,
            Pattern = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?",
            JsonType = "number",
        };

    public static SettingSyntax Domain { get; } =
        new("a domain", text => Uri.CheckHostName(text) == UriHostNameType.Dns)
        {
            Check = CheckDomain,
            Pattern = "[A-Za-z0-9][-A-Za-z0-9.]*",
        };

    public static SettingSyntax Address { get; } =
        new("an IP address such as 192.0.2.1, without leading zeros", text => IPAddress.TryParse(text, out _))
        {
            Check = CheckAddress,
            Pattern = AddressPattern,
        };

    public static SettingSyntax Cidrs { get; } =
        new(AddressRanges.Form, text => AddressRanges.TryParse(text, out _))
        {
            IsList = true,
            Check = CheckCidr,
            Pattern = AddressPattern + "/[0-9]{1,3}",
        };

    public static SettingSyntax Endpoint { get; } =
        new("HOST:PORT", MachineConfig.IsEndpoint) { Check = CheckEndpoint, Pattern = EndpointPattern };

    public static SettingSyntax Window { get; } = new() { Check = text => RebootWindow.Parse(text).ZoneError };

    public static SettingSyntax Urls { get; } =
        new("a list of https://HOST:PORT", ExternalEtcd.AreUrls)
        {
            IsList = true,
            Check = url => CheckEndpoint(url.Split("://")[^1]),
            Pattern = "https?://" + EndpointPattern,
        };

    /// <param name="expected">Completes "must be".</param>
    /// <param name="accepts">Whether a value can be used. A machine with another one does not start.</param>
    public SettingSyntax(string expected = "", Func<string, bool>? accepts = null) =>
        (Expected, Accepts) = (expected, accepts ?? (_ => true));

    public string Expected { get; init; }

    public Func<string, bool> Accepts { get; init; }

    public bool IsList { get; init; }

    /// <summary>The words that editors offer.</summary>
    public IReadOnlyList<string> Choices { get; init; } = [];

    /// <summary>A regular expression for editors, which every valid value or list item matches.</summary>
    public string? Pattern { get; init; }

    /// <summary>The type, besides a string, that an editor may see in a valid value without quotes.</summary>
    public string? JsonType { get; init; }

    private (long Minimum, long Maximum)? Range { get; init; }

    private char Separator { get; init; } = ',';

    private Func<string, string> Respell { get; init; } = text => text;

    private Func<string, string?> Check { get; init; } = _ => null;

    public static SettingSyntax OneOf(params string[] choices) =>
        new($"{string.Join(", ", choices[..^1])} or {choices[^1]}", text => choices.Contains(text))
        {
            Choices = choices,
        };

    public static SettingSyntax Number(int minimum, int maximum = int.MaxValue) =>
        new(
            maximum == int.MaxValue ? $"a whole number, at least {minimum}" : $"a number from {minimum} to {maximum}",
            text =>
                int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
                && (number > 0 || text == "0") // older versions cannot load 00
                && number >= minimum
                && number <= maximum
        )
        {
            Pattern = "[0-9]+",
            JsonType = "integer",
            Range = (minimum, maximum),
        };

    public static SettingSyntax Amount(string expected, Func<string, bool> accepts) =>
        new(expected, accepts)
        {
            Pattern = "[-+]?[0-9.]+([numkMGTPE]|[KMGTPE]i|[eE][-+]?[0-9]+)?",
            JsonType = "number",
        };

    /// <exception cref="FormatException">The value cannot be used.</exception>
    public string Checked(string text) => Accepts(text) ? text : throw new FormatException($"must be {Expected}");

    /// <summary>The JSON Schema of a value, which may be empty. It may allow more than the reader.</summary>
    public ApiObject ToSchema()
    {
        if (Choices.Count > 0 && !IsList)
        {
            return new() { { "enum", new ApiArray([.. ApiArray.OfStrings(Choices), "", ApiScalar.Null]) } };
        }

        var item = Choices.Count > 0 ? string.Join('|', Choices) : Pattern;
        string?[] types = ["string", "null", IsList ? "array" : JsonType, item is null && !IsList ? "number" : null];
        var schema = new ApiObject { { "type", ApiArray.OfStrings(types.OfType<string>().Distinct()) } };
        if (item is not null)
        {
            schema.Add("pattern", IsList ? $@"^[\s,]*(({item})([\s,]+|$))*$" : $"^({item})?$");
        }

        if (IsList)
        {
            var items = new ApiObject { { "type", "string" } };
            items["pattern"] = schema["pattern"];
            items["examples"] = Choices.Count > 0 ? ApiArray.OfStrings(Choices) : null;
            schema.Add("items", items);
        }

        if (Range is var (minimum, maximum))
        {
            schema.Add("minimum", minimum);
            schema.Add("maximum", maximum);
        }

        return schema;
    }

    /// <summary>The value in the spelling that every released version reads; empty if it is unset.</summary>
    /// <exception cref="FormatException">It is a mapping, or a list where none is allowed.</exception>
    public string Normalize(ApiNode? value) =>
        value switch
        {
            null => "",
            ApiScalar scalar => Respell(scalar.Text),
            ApiArray items when IsList && items.All(item => item.AsString() is not null) => string.Join(
                Separator,
                items.Strings
            ),
            _ => throw new FormatException(IsList ? "must be a list of strings" : "must be one value"),
        };

    /// <summary>What is wrong with a value that parses. Stored settings still load despite it.</summary>
    public string? FindMistake(string text)
    {
        var items = IsList ? text.Split(',', StringSplitOptions.TrimEntries) : [text];
        return text.Length == 0 ? null : items.Select(Check).FirstOrDefault(mistake => mistake is not null);
    }

    private static string RespellBoolean(string text) =>
        FileFields.BooleanOf(text) switch
        {
            true => "true",
            false => "false",
            null => text,
        };

    private static string? CheckNodeName(string text) =>
        text.Length <= NameRules.LabelMaxLength && NameRules.Dns1123Subdomain(text).Count == 0
            ? null
            : "must be a valid node name: at most 63 lowercase letters, digits, '-' and '.', such as server-1";

    private static string? CheckLabelValue(string text) =>
        MachineConfig.IsZone(text)
            ? null
            : "must be a valid label value: at most 63 letters, digits, '-', '_' and '.', such as zone-a";

    private static string? CheckDomain(string text) =>
        NameRules.Dns1123Subdomain(text.TrimEnd('.').ToLowerInvariant()).Count == 0
            ? null
            : "must be a DNS domain of letters, digits, '-' and '.'";

    private static string? CheckAddress(string text)
    {
        if (!IPAddress.TryParse(text, out var address))
        {
            return $"invalid IP address: {DottedDecimal}";
        }

        if (!AddressRules.TryParse(text, out _))
        {
            return address.AddressFamily == AddressFamily.InterNetwork
                ? $"ambiguous IP address, read as {address}: {DottedDecimal}"
                : "must be a plain IP address, without brackets, port, zone or ::ffff: prefix";
        }

        var isUnicast =
            address.GetAddressBytes() is not [0 or (>= 224 and < 240) or 255, _, _, _]
            && !address.IsIPv6Multicast
            && !address.Equals(IPAddress.IPv6Any);
        return isUnicast ? null : "must be a unicast IP address";
    }

    private static string? CheckCidr(string text) =>
        AddressRules.TryParseRange(text, out _)
            ? null
            : $"ambiguous CIDR, read as {IPNetwork.Parse(text)}: use the network address, without leading zeros";

    private static string? CheckEndpoint(string text)
    {
        var colon = text.LastIndexOf(':');
        if (text[(colon + 1)..].All(digit => digit == '0'))
        {
            return "the port must be between 1 and 65535";
        }

        var host = text[..colon].Trim('[', ']');
        var isAddress = IPAddress.TryParse(host, out _) || host.All(c => char.IsAsciiDigit(c) || c == '.');
        return isAddress ? CheckAddress(host) : null;
    }
}
