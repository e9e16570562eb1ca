using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Component.Metrics;
using Trireme.Component.Reachability;
using Trireme.Dns.Plugins.Cache;
using Trireme.Dns.Plugins.Errors;
using Trireme.Dns.Plugins.Forward;
using Trireme.Dns.Plugins.Kubernetes;
using Trireme.Dns.Plugins.Settings;
using Trireme.Dns.Transport;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins;

/// <summary>The plugins, in the order in which a question passes them; <see cref="Chain"/> explains it.</summary>
internal sealed class PluginTable
{
    public PluginTable(DnsOptions options, IReadOnlyList<IUpstream> upstreams, RecordStore store, Func<bool> isReady, MetricsRegistry metrics, Random random, TimeProvider time, ILogger logger)
    {
        Forward = new ForwardPlugin(upstreams, time, logger);
        Loop = new LoopPlugin(Forward, time, logger);
        var zone = DnsName.Parse(options.ClusterDomain);
        List<IDnsPlugin> plugins = [new ErrorsPlugin(metrics, time, logger), Loop];
        var chain = new Chain(plugins);
        var kubernetes = new KubernetesPlugin(store, zone, (uint)options.Ttl, (uint)options.NegativeTtl, isReady, random)
        {
            Reachable = new ReachableRecords(store, new VerdictFile(options.VerdictPath, time)),
            Aliases = new ChainNext(chain, plugins.Count),
        };
        var cache = new CachePlugin(new CacheOptions { MaxTtl = options.CacheTtl, MaxNegativeTtl = options.CacheTtl }, metrics, time, () => Forward.AllAreDown);
        Settings = new SettingsPlugin(zone, kubernetes, cache, Forward, time, logger);
        plugins.AddRange(Settings, kubernetes, cache, Forward);
        Handler = new QueryHandler(chain);
    }

    /// <summary>Answers by all of them.</summary>
    public QueryHandler Handler { get; }

    public ForwardPlugin Forward { get; }

    public SettingsPlugin Settings { get; }

    public LoopPlugin Loop { get; }

    /// <summary>Names the first group of upstream servers that keeps failing; null if none does.</summary>
    public NodeProblem? FindProblem()
    {
        if (Settings.Forwarders.Prepend(Forward).FirstOrDefault(forward => forward.IsFailing) is not { } failing)
        {
            return null;
        }

        var servers = string.Join(", ", failing.States.Select(state => state.Upstream.Server));
        return new(NodeProblems.Dns, NodeProblems.DependencyFailing, $"Queries to the upstream DNS servers ({servers}) fail. Check them and the route to them");
    }
}
