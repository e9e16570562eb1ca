using System.Globalization;
using System.Net;
using Trireme.Api.Validation;

namespace Trireme.Api.Corefiles;

/// <summary>Reads the arguments of a directive. An invalid one throws a <see cref="FormatException"/>.</summary>
internal static class CorefileValues
{
    private const int DnsPort = 53;

    public static string DomainName(this Directive at, string text)
    {
        var name = Qualified(text);
        var isValid = text == "." || (name.Length <= 254 && name[..^1].Split('.').All(IsLabel));
        return isValid ? name : throw at.Error($"{Directive.Quote(text)} is not a domain name");

        static bool IsLabel(string label) =>
            label.Length is > 0 and <= 63 && label.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_');
    }

    public static string Qualified(string name) => name.ToLowerInvariant() + (name.EndsWith('.') ? "" : ".");

    /// <summary>A CIDR stands for the reverse zones that cover it.</summary>
    public static List<string> Zones(this Directive at, params IEnumerable<string> texts) =>
        [
            .. texts.SelectMany(text =>
                AddressRules.TryParseAround(text, out var range) ? ReverseZones(range) : [at.DomainName(text)]
            ),
        ];

    public static IPEndPoint Server(this Directive at, string text)
    {
        var plain = WithoutScheme(text);
        if (AddressRules.TryParse(plain, out var address))
        {
            return new(address, DnsPort);
        }

        // IPEndPoint alone would read 10.1:53 as 10.0.0.1.
        return
            IPEndPoint.TryParse(plain, out var server)
            && server.Port > 0
            && AddressRules.TryParse(plain[..plain.LastIndexOf(':')].Trim('[', ']'), out _)
            ? server
            : throw at.Error(
                $"cannot forward to {Directive.Quote(text)}: use IP addresses with optional ports, "
                    + "or /etc/resolv.conf alone (TLS is not supported)"
            );
    }

    public static string WithoutScheme(string text) =>
        text.StartsWith("dns://", StringComparison.Ordinal) ? text["dns://".Length..] : text;

    private static IEnumerable<string> ReverseZones(IPNetwork range)
    {
        var bytes = range.BaseAddress.GetAddressBytes();
        var (bits, format, suffix) = bytes.Length == 4 ? (8, "d", "in-addr.arpa.") : (4, "x", "ip6.arpa.");
        var digits = bytes.SelectMany(b => bits == 8 ? [b] : new[] { b >> 4, b & 0xF });
        var labels = digits.Take((range.PrefixLength + bits - 1) / bits).Reverse().ToList();
        return Enumerable
            .Range(0, 1 << ((labels.Count * bits) - range.PrefixLength))
            .Select(offset =>
                string.Join(
                    '.',
                    labels
                        .Select(
                            (label, i) =>
                                (i == 0 ? label + offset : label).ToString(format, CultureInfo.InvariantCulture)
                        )
                        .Append(suffix)
                )
            );
    }
}
