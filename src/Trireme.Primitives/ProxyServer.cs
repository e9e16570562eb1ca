using System.Globalization;
using System.Net;

namespace Trireme.Primitives;

/// <summary>A proxy and the destinations that bypass it, by the rules of Go programs such as kubectl.</summary>
/// <remarks>.NET's default proxy differs: it proxies loopback addresses and ignores CIDRs in NO_PROXY.</remarks>
public sealed class ProxyServer : IWebProxy
{
    private readonly string _source;

    // Null for proxy-url, which has no exceptions.
    private readonly string[]? _noProxy;

    /// <exception cref="ConfigurationException">The URL is invalid.</exception>
    public ProxyServer(string url, string source, string[]? noProxy)
    {
        // The URL may hold a password, so no message repeats it.
        if (
            url.Any(char.IsControl)
            || !Uri.TryCreate(url, UriKind.Absolute, out var uri)
            || uri is not { Scheme: "http" or "https" or "socks5" or "socks5h", Host.Length: > 0 }
        )
        {
            throw new ConfigurationException($"{source} must be an http://, https:// or socks5:// URL");
        }

        var scheme = uri.Scheme == "socks5h" ? "socks5" : uri.Scheme;
        Address = new UriBuilder(scheme, uri.Host, uri.Port < 0 ? 1080 : uri.Port).Uri;
        _source = source;
        _noProxy = noProxy;
        if (uri.UserInfo.Length > 0)
        {
            var parts = Array.ConvertAll(uri.UserInfo.Split(':', 2), part => Uri.UnescapeDataString(part));
            Credentials = new NetworkCredential(parts[0], parts.ElementAtOrDefault(1));
        }
    }

    /// <summary>The URL without credentials.</summary>
    public Uri Address { get; }

    /// <inheritdoc/>
    public ICredentials? Credentials { get; set; }

    /// <inheritdoc/>
    public Uri? GetProxy(Uri destination) => IsBypassed(destination) ? null : Address;

    /// <inheritdoc/>
    public bool IsBypassed(Uri host) => _noProxy is not null && IsExcluded(host, _noProxy);

    /// <summary>The address, without credentials, and where it was configured.</summary>
    public override string ToString() => $"{Address.Authority} ({_source})";

    public static ProxyServer FromUrl(string url, string file) => new(url, $"proxy-url in {file}", noProxy: null);

    public static ProxyServer? FromEnvironment(Uri server, Func<string, string?> environment)
    {
        var variable = server.Scheme == Uri.UriSchemeHttps ? "HTTPS_PROXY" : "HTTP_PROXY";
        var noProxy = Read("NO_PROXY")
            .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        var url = Read(variable);
        if (url.Length == 0 || IsExcluded(server, noProxy))
        {
            return null;
        }

        return new(url.Contains("://", StringComparison.Ordinal) ? url : "http://" + url, variable, noProxy);

        string Read(string name) =>
            environment(name) is { Length: > 0 } value ? value : environment(name.ToLowerInvariant()) ?? "";
    }

    private static bool IsExcluded(Uri server, string[] noProxy) =>
        server.IsLoopback || noProxy.Any(entry => entry == "*" || Matches(entry, server));

    private static bool Matches(string entry, Uri server)
    {
        if (IPAddress.TryParse(server.IdnHost, out var address))
        {
            return IPNetwork.TryParse(entry, out var network)
                ? network.Contains(address)
                : IPEndPoint.TryParse(entry, out var endpoint)
                    && endpoint.Address.Equals(address)
                    && (endpoint.Port == 0 || endpoint.Port == server.Port);
        }

        // "example.com" covers itself and its subdomains; ".example.com" and "*.example.com" only the subdomains.
        var parts = entry.Split(':', 2);
        var domain = parts[0] is ['*', '.', ..] ? parts[0][1..] : parts[0];
        var hostMatches =
            server.IdnHost.Equals(domain, StringComparison.OrdinalIgnoreCase)
            || server.IdnHost.EndsWith("." + domain.TrimStart('.'), StringComparison.OrdinalIgnoreCase);
        return hostMatches && (parts.Length == 1 || parts[1] == server.Port.ToString(CultureInfo.InvariantCulture));
    }
}
