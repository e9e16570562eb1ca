using System.Net;

namespace Trireme.Primitives;

/// <summary>The HTTP proxies for services outside the cluster. No other traffic of a machine uses a proxy.</summary>
/// <param name="http">For <c>http://</c> URLs; null for none. It may hold a password.</param>
/// <param name="https">For <c>https://</c> URLs; null for none. It may hold a password.</param>
/// <param name="noProxy">Hosts, domains and CIDRs that are reached directly, as in <c>NO_PROXY</c>.</param>
public sealed class OutboundProxy(string? http, string? https, string? noProxy)
{
    /// <summary>The environment variables from which programs take a proxy.</summary>
    public static IReadOnlyList<string> VariableNames { get; } =
    ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "all_proxy", "no_proxy"];

    public static OutboundProxy None { get; } = new(null, null, null);

    public string? Http { get; } = WithScheme(http);

    public string? Https { get; } = WithScheme(https);

    public IReadOnlyList<string> NoProxy { get; } =
    [.. (noProxy ?? "").Split([',', ' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Distinct()];

    public bool IsSet => Http is not null || Https is not null;

    /// <summary>Reads the usual variables. Upper case wins, as in Go.</summary>
    public static OutboundProxy FromEnvironment(Func<string, string?> environment)
    {
        // Desktops export SOCKS versions there that containerd does not support.
        var all =
            Read("ALL_PROXY") is { } url && url.Split("://")[0] is not ("socks" or "socks4" or "socks4a") ? url : null;
        return new(Read("HTTP_PROXY") ?? all, Read("HTTPS_PROXY") ?? all, Read("NO_PROXY"));

        string? Read(string name) =>
            new[] { name, name.ToLowerInvariant() }.Select(environment).FirstOrDefault(v => !string.IsNullOrEmpty(v));
    }

    /// <summary>The same proxies, with more destinations that are reached directly.</summary>
    public OutboundProxy Except(IEnumerable<string?> destinations) =>
        new(Http, Https, string.Join(',', destinations.Concat(NoProxy)));

    /// <summary>The environment that makes a child process use these proxies; empty if there are none.</summary>
    public Dictionary<string, string> Variables() =>
        IsSet
            ? new()
            {
                ["HTTP_PROXY"] = Http ?? "",
                ["HTTPS_PROXY"] = Https ?? "",
                ["NO_PROXY"] = string.Join(',', NoProxy),
            }
            : [];

    /// <summary>Makes a handler use these proxies, and returns it.</summary>
    /// <exception cref="ConfigurationException">A proxy's URL is invalid.</exception>
    public SocketsHttpHandler Configure(SocketsHttpHandler handler)
    {
        handler.UseProxy = IsSet;
        handler.Proxy = new Selector(ServerOf(Http, "HTTP_PROXY"), ServerOf(Https, "HTTPS_PROXY"));
        return handler;
    }

    private static string? WithScheme(string? url) =>
        url?.Trim() switch
        {
            null or "" => null,
            var text when text.Contains("://", StringComparison.Ordinal) => text,
            var text => "http://" + text,
        };

    private ProxyServer? ServerOf(string? url, string source) => url is null ? null : new(url, source, [.. NoProxy]);

    private sealed class Selector(ProxyServer? plain, ProxyServer? secure) : IWebProxy, ICredentials
    {
        public ICredentials? Credentials
        {
            get => this;
            set => throw new NotSupportedException("Credentials are part of a proxy's URL");
        }

        public Uri? GetProxy(Uri destination) =>
            (destination.Scheme == Uri.UriSchemeHttps ? secure : plain)?.GetProxy(destination);

        public bool IsBypassed(Uri host) => GetProxy(host) is null;

        public NetworkCredential? GetCredential(Uri uri, string authType) =>
            new[] { secure, plain }
                .FirstOrDefault(server => server is { Credentials: not null } && server.Address == uri)
                ?.Credentials?.GetCredential(uri, authType);
    }
}
