using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Kubernetes' libraries for addresses, ranges and URLs.</summary>
public static partial class Networks
{
    private static readonly CelType s_ip = new("net.IP", ValueKind.Opaque);
    private static readonly CelType s_cidr = new("net.CIDR", ValueKind.Opaque);
    private static readonly CelType s_url = new("kubernetes.URL", ValueKind.Opaque);

    /// <summary>Whether it is an absolute URL or path, as Go takes them in a request.</summary>
    public static bool IsUrl(string text) => UrlParts().IsMatch(text);

    internal static void AddTo(Library l)
    {
        l.Add("ip", s_ip);
        l.Add("cidr", s_cidr);
        l.Add("url", s_url);
        l.Add("ip(string): ip", a => IpOf(a[0]), Library.Reading);
        l.Add("isIP(string): bool", a => Parse(a[0].Text) is not null, Library.Reading);
        l.Add("ip.isCanonical(string): bool", a => IpOf(a[0]).Address.ToString() == a[0].Text, Library.Reading);
        l.Add("string(ip): string", a => IpOf(a[0]).Address.ToString());
        l.Add(".family(ip): int", a => IpOf(a[0]).Address.AddressFamily == AddressFamily.InterNetwork ? 4 : 6);
        l.Add(".isUnspecified(ip): bool", In("0.0.0.0/32", "::/128"));
        l.Add(".isLoopback(ip): bool", In("127.0.0.0/8", "::1/128"));
        l.Add(".isLinkLocalUnicast(ip): bool", In("169.254.0.0/16", "fe80::/10"));
        l.Add(".isLinkLocalMulticast(ip): bool", In(["224.0.0.0/24", .. Enumerable.Range(0, 16).Select(flags => $"ff{flags:x}2::/16")]));
        var special = In("0.0.0.0/32", "255.255.255.255/32", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4", "::/127", "fe80::/10", "ff00::/8");
        l.Add(".isGlobalUnicast(ip): bool", a => !special(a).IsTrue);

        l.Add("cidr(string): cidr", a => CidrOf(a[0]), Library.Reading);
        l.Add("isCIDR(string): bool", a => ParseRange(a[0].Text) is not null, Library.Reading);
        l.Add("string(cidr): string", a => $"{CidrOf(a[0]).Address}/{CidrOf(a[0]).Length}");
        l.Add(".ip(cidr): ip", a => new Ip(CidrOf(a[0]).Address));
        l.Add(".prefixLength(cidr): int", a => CidrOf(a[0]).Length);
        l.Add(".masked(cidr): cidr", a => CidrOf(a[0]) with { Address = CidrOf(a[0]).Network.BaseAddress });
        l.AddEach("ip string", ".containsIP(cidr, #): bool", a => CidrOf(a[0]).Network.Contains(IpOf(a[1]).Address));
        l.AddEach("cidr string", ".containsCIDR(cidr, #): bool", a => CidrOf(a[1]) is var inner && inner.Length >= CidrOf(a[0]).Length && CidrOf(a[0]).Network.Contains(inner.Address));

        l.Add("url(string): url", a => IsUrl(a[0].Text) ? new Url(a[0].Text) : Value.Error("URL parse error during conversion from string: invalid URI for request"), Library.Reading);
        l.Add("isURL(string): bool", a => IsUrl(a[0].Text));
        l.Add(".getScheme(url): string", a => Part(a[0], "scheme").ToLowerInvariant());
        l.Add(".getHost(url): string", a => Part(a[0], "host"));
        l.Add(".getHostname(url): string", a => Part(a[0], "name"));
        l.Add(".getPort(url): string", a => Part(a[0], "port"));
        l.Add(".getEscapedPath(url): string", a => NotInPath().Replace(Part(a[0], "path"), m => Uri.EscapeDataString(m.Value)));
        l.Add(".getQuery(url): map(string, list(string))", a => Value.Map(new(
            from pair in Part(a[0], "query").Split('&', StringSplitOptions.RemoveEmptyEntries).Select(p => p.Split('=', 2))
            group WebUtility.UrlDecode(pair.ElementAtOrDefault(1) ?? "") by WebUtility.UrlDecode(pair[0]) into values
            select KeyValuePair.Create((Value)values.Key, Value.List(values)))));
    }

    private static Body In(params string[] ranges)
    {
        var networks = Array.ConvertAll(ranges, range => IPNetwork.Parse(range));
        return a => a[0].As<Ip>() is var ip && networks.Any(n => n.Contains(ip.Address));
    }

    // .NET takes much more: 1.2.3, 010.0.0.1, zones, brackets.
    private static IPAddress? Parse(string text) => text.Length < 64 && !text.AsSpan().ContainsAny('%', '[', '/') && IPAddress.TryParse(text, out var address)
        && (address.AddressFamily == AddressFamily.InterNetwork ? address.ToString() == text : !address.IsIPv4MappedToIPv6) ? address : null;

    private static Cidr? ParseRange(string text) => text.Split('/', 3) is [var first, not ['0', _, ..] and var second] && Parse(first) is { } address
        && byte.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var length) && length <= address.GetAddressBytes().Length * 8 ? new Cidr(address, length) : null;

    private static Ip IpOf(Value value) => value.Holder as Ip ?? new(Parse(value.Text) ?? throw new CelException($"IP Address \"{value}\" parse error during conversion from string"));

    private static Cidr CidrOf(Value value) => value.Holder as Cidr ?? ParseRange(value.Text) ?? throw new CelException($"network address parse error during conversion from string: \"{value}\"");

    private static string Part(Value url, string name)
    {
        Work.Spend(8L * url.As<Url>().Text.Length);
        return UrlParts().Match(url.As<Url>().Text).Groups[name].Value;
    }

    [GeneratedRegex("""
        \A(?![^\x00-\x1F\x7F]*[\x00-\x1F\x7F])
        (?: (?<scheme>[A-Za-z][-+.A-Za-z0-9]*):
            (?: //(?>[^/?\#\\ ]*@)?(?<host>(?>\[(?<name>[^\]/?\#]*)\]|(?<name>[^:/?\#@\\ \[\]{}|^`]*))(?::(?<port>[0-9]*))?) | (?>[^/?\#][^?\#]*) | (?!//) )
          | (?=/) )
        (?<path>/(?>(?:[^?\#%]+|%[0-9A-Fa-f]{2})*))? (?:\?(?<query>[^\#]*))? (?:\#.*)? \z
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex UrlParts();

    [GeneratedRegex(@"[^-A-Za-z0-9_.~!$&'()*+,;=:@/%\[\]]+")]
    private static partial Regex NotInPath();

    private sealed record Ip(IPAddress Address) : OpaqueValue(s_ip);

    private sealed record Cidr(IPAddress Address, int Length) : OpaqueValue(s_cidr)
    {
        public IPNetwork Network => new(Address, Length);
    }

    private sealed record Url(string Text) : OpaqueValue(s_url);
}
