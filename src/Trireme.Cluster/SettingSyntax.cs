using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Validation;
using Trireme.Cluster.Reboots;

namespace Trireme.Cluster;

/// <summary>The spellings that a kind of setting allows.</summary>
internal sealed class SettingSyntax
{
    private const string DottedDecimal = "write an IPv4 address as four decimal numbers without leading zeros";

    public static SettingSyntax Text { get; } = new();

    public static SettingSyntax List { get; } = new() { IsList = true };

    public static SettingSyntax Words { get; } = new() { IsList = true, Separator = ' ' };

    public static SettingSyntax Boolean { get; } = new() { Respell = RespellBoolean };

    public static SettingSyntax Duration { get; } = new() { Respell = FileFields.DaysToHours };

    public static SettingSyntax NodeName { get; } = new() { Check = CheckNodeName };

    public static SettingSyntax Domain { get; } = new() { Check = CheckDomain };

    public static SettingSyntax Address { get; } = new() { Check = CheckAddress };

    public static SettingSyntax Cidrs { get; } = new() { IsList = true, Check = CheckCidr };

    public static SettingSyntax Endpoint { get; } = new() { Check = CheckEndpoint };

    public static SettingSyntax Window { get; } = new() { Check = text => RebootWindow.Parse(text).ZoneError };

    public static SettingSyntax Urls { get; } =
        new() { IsList = true, Check = url => CheckEndpoint(url.Split("://")[^1]) };

    private bool IsList { get; init; }

    private char Separator { get; init; } = ',';

    private Func<string, string> Respell { get; init; } = text => text;

    private Func<string, string?> Check { get; init; } = _ => null;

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
