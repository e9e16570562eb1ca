using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Dns.Plugins.Cache;
using Trireme.Dns.Plugins.Errors;
using Trireme.Dns.Plugins.Forward;
using Trireme.Dns.Plugins.Kubernetes;
using Trireme.Dns.Transport;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins;

/// <summary>The plugins, in the order in which a question passes them; <see cref="Chain"/> explains it.</summary>
internal static class PluginTable
{
    /// <returns>What answers, and the loop that looks after its upstream servers.</returns>
    public static (QueryHandler Handler, Func<CancellationToken, Task> Probe) Create(
        DnsOptions options, List<IUpstream> upstreams, RecordStore store, RecordController controller, MetricsRegistry metrics, TimeProvider time, ILogger logger)
    {
        var forward = new ForwardPlugin(upstreams, time, logger);
        var loop = new LoopPlugin(forward, time, logger);
        var chain = new Chain(
        [
            new ErrorsPlugin(metrics, time, logger),
            loop,
            new KubernetesPlugin(store, DnsName.Parse(options.ClusterDomain), (uint)options.Ttl, (uint)options.NegativeTtl, () => controller.IsReady, new Random()),
            new CachePlugin(new CacheOptions { MaxTtl = options.CacheTtl, MaxNegativeTtl = options.CacheTtl }, metrics, time, () => forward.AllAreDown),
            forward,
        ]);
        return (new QueryHandler(chain), stop => Loops.RunTogetherAsync(stop, forward.ProbeAsync, loop.ProbeAsync));
    }
}
