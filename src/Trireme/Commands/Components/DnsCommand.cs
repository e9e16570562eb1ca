using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Trireme.Api;
using Trireme.Component.Flags;
using Trireme.Dns;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Components;

/// <summary><c>trireme dns</c>: the cluster DNS server.</summary>
internal static class DnsCommand
{
    private static readonly DnsOptions s_defaults = new();

    private static readonly Option<string?> s_kubeconfigFlag = ClusterFlags.Kubeconfig();

    private static readonly Option<string> s_clusterDomain = new("--cluster-domain")
    {
        Description = "Cluster domain",
        HelpName = "NAME",
        DefaultValueFactory = _ => s_defaults.ClusterDomain,
    };

    private static readonly Option<AddressRanges> s_clusterCidr = ComponentFlags.Range(
        "--cluster-cidr", "Pod CIDR, for reverse lookups of endpoints", ClusterDefaults.PodRange);

    private static readonly Option<AddressRanges> s_serviceCidr = ComponentFlags.Range(
        "--service-cluster-ip-range", "Accepted for compatibility: every cluster IP has a reverse record", ClusterDefaults.ServiceRange);

    private static readonly Option<string[]> s_listen = ComponentFlags.List(
        "--listen", "UDP and TCP addresses to listen on, such as 10.0.0.1:53 [default: :53]");

    private static readonly Option<int> s_healthPort = new("--health-port")
    {
        Description = "HTTP port of /healthz, /readyz and /metrics; 0 disables it",
        DefaultValueFactory = _ => s_defaults.HealthPort ?? 0,
    };

    private static readonly Option<string[]> s_upstream = ComponentFlags.List(
        "--upstream", "Upstream DNS servers [default: from /etc/resolv.conf]");

    private static readonly Option<string?> s_cacheDir = new("--cache-dir")
    {
        Description = "Directory for cached records, served after a restart while the API is unavailable",
        HelpName = "DIR",
    };

    private static readonly Option<int> s_ttl = new("--ttl")
    {
        Description = "TTL of cluster records, in seconds",
        DefaultValueFactory = _ => s_defaults.Ttl,
    };

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Command Create()
    {
        s_listen.Validators.Add(result => CheckServers(result, s_listen));
        s_upstream.Validators.Add(result => CheckServers(result, s_upstream));
        var command = new Command("dns", "Run the cluster DNS server")
        {
            s_kubeconfigFlag, s_clusterDomain, s_clusterCidr, s_serviceCidr, s_listen, s_healthPort, s_upstream, s_cacheDir, s_ttl, s_verbosity,
        };
        return command.RunsComponent(
            s_kubeconfigFlag, s_verbosity, (parsed, process, stop) => DnsHost.RunAsync(Options(parsed), process.Client, process.Loggers, process.Time, stop));
    }

    private static void CheckServers(OptionResult result, Option<string[]> option)
    {
        foreach (var text in result.GetValue(option) ?? [])
        {
            if (!TryParse(text, out _))
            {
                result.AddError($"Invalid value \"{text}\" for {option.Name}: use an address such as 10.0.0.1:53");
            }
        }
    }

    private static bool TryParse(string text, out IPEndPoint endpoint)
    {
        var full = text.StartsWith(':') ? IPAddress.Any + text : text;
        var parsed = IPEndPoint.TryParse(full, out var found);
        endpoint = parsed ? new IPEndPoint(found!.Address, found.Port == 0 ? 53 : found.Port) : new IPEndPoint(IPAddress.Any, 53);
        return parsed;
    }

    private static List<IPEndPoint>? Servers(string[]? texts) => texts is not { Length: > 0 }
        ? null
        : [.. texts.Select(t => TryParse(t, out var endpoint) ? endpoint : throw new UsageException($"Invalid address \"{t}\""))];

    // A socket for all addresses of IPv6 takes those of IPv4 too.
    private static IPAddress Everywhere(ParseResult result) => result.GetRequiredValue(s_clusterCidr).HasIPv6 ? IPAddress.IPv6Any : IPAddress.Any;

    private static DnsOptions Options(ParseResult result) => new()
    {
        ClusterDomain = result.GetValue(s_clusterDomain)!,
        ClusterCidr = result.GetRequiredValue(s_clusterCidr),
        ServiceCidr = result.GetRequiredValue(s_serviceCidr),
        Listen = Servers(result.GetValue(s_listen)) ?? [new(Everywhere(result), DnsOptions.Port)],
        HealthAddress = Everywhere(result),
        HealthPort = result.GetValue(s_healthPort) is > 0 and var port ? port : null,

        // Monitoring charts scrape CoreDNS's port. It is no flag, because the pod's image may be of an older version.
        MetricsPort = result.GetResult(s_healthPort)?.Implicit != false && Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST") is not null ? 9153 : null,
        Upstreams = Servers(result.GetValue(s_upstream)),
        CacheDirectory = result.GetValue(s_cacheDir),
        Ttl = result.GetValue(s_ttl),
    };
}
