using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>HTTP proxies for registries, S3, OIDC issuers and notifications.</content>
public sealed partial record MachineConfig
{
    /// <summary>URL of the proxy for plain HTTP. It may hold a password.</summary>
    public string? HttpProxy { get; init; }

    /// <summary>URL of the proxy for HTTPS. It may hold a password.</summary>
    public string? HttpsProxy { get; init; }

    /// <summary>Hosts, domains and CIDRs that are reached directly, comma-separated.</summary>
    public string? NoProxy { get; init; }

    /// <summary>The ranges of further ServiceCIDRs, comma-separated. Only recorded while a proxy is set.</summary>
    public string? AddedServiceCidrs { get; init; }

    /// <summary>The only components that are given the proxy variables.</summary>
    internal static string[] ProxyUsers => ["containerd", "apiserver", "kubelet"];

    /// <summary>The proxies of the settings, or else of this process, for destinations outside the cluster.</summary>
    public OutboundProxy OutboundProxy() =>
        ProxyOr(Environment.GetEnvironmentVariable)
            .Except([
                "localhost,127.0.0.0/8,::1,.svc",
                $".{ClusterDomain}",
                PodCidr,
                ServiceCidr,
                AddedServiceCidrs,
                AdvertiseAddress.ToString(),
                SecondAddress?.ToString(),
                VirtualIP?.ToString(),
                ControlPlaneEndpoint,
            ]);

    /// <summary>These settings with the proxies of an environment, unless they name a proxy already.</summary>
    /// <exception cref="ConfigurationException">A variable holds an invalid URL.</exception>
    public MachineConfig WithProxyFrom(Func<string, string?> environment) =>
        (HttpProxy ?? HttpsProxy) is null && ProxyOr(environment) is { IsSet: true } proxy
            ? this with
            {
                HttpProxy = CheckedProxy(proxy.Http, "HTTP_PROXY"),
                HttpsProxy = CheckedProxy(proxy.Https, "HTTPS_PROXY"),
                NoProxy = proxy.NoProxy.Count > 0 ? string.Join(',', proxy.NoProxy) : null,
            }
            : this;

    private OutboundProxy ProxyOr(Func<string, string?> environment) =>
        (HttpProxy ?? HttpsProxy) is null
            ? Primitives.OutboundProxy.FromEnvironment(environment).Except([NoProxy])
            : new(HttpProxy, HttpsProxy, NoProxy);

    private static Setting[] ProxySettings() =>
        [
            new(
                "httpProxy",
                Scope.Cluster,
                "Proxy URL for plain HTTP to registries, S3 and notification receivers; HTTP_PROXY by default",
                c => c.HttpProxy,
                (c, v) => c with { HttpProxy = CheckedProxy(v, "httpProxy") }
            )
            {
                IsSecret = true,
                Restarts = ProxyUsers,
            },
            new(
                "httpsProxy",
                Scope.Cluster,
                "Proxy URL for HTTPS to those and to OIDC issuers; HTTPS_PROXY by default",
                c => c.HttpsProxy,
                (c, v) => c with { HttpsProxy = CheckedProxy(v, "httpsProxy") }
            )
            {
                IsSecret = true,
                Restarts = ProxyUsers,
            },
            new(
                "noProxy",
                Scope.Cluster,
                "Hosts, domains and CIDRs to reach directly, comma-separated; cluster traffic is never proxied",
                c => c.NoProxy,
                (c, v) => c with { NoProxy = v }
            )
            {
                Syntax = new("a list of hosts, domains and CIDRs", t => !t.Contains('\0', StringComparison.Ordinal))
                {
                    IsList = true,
                },
                Restarts = ProxyUsers,
            },
        ];

    // Not a FormatException, whose report would repeat the value and its password.
    private static string? CheckedProxy(string? url, string source)
    {
        if (url is not null)
        {
            _ = new ProxyServer(url, source, noProxy: null);
        }

        return url;
    }
}
