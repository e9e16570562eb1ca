using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Corefiles;
using Trireme.Component.Lifetime;
using Trireme.Dns.Plugins.Cache;
using Trireme.Dns.Plugins.Forward;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>
/// Gives each configured zone a chain of its own: rewrites, fixed hosts, cluster names, forwarding. A query takes the
/// chain of the longest zone that holds its name, as it picks a server block in CoreDNS.
/// </summary>
internal sealed class SettingsPlugin(
    DnsName clusterZone,
    IDnsPlugin kubernetes,
    CachePlugin cache,
    ForwardPlugin machine,
    TimeProvider time,
    ILogger logger
) : IDnsPlugin
{
    private volatile (DnsName Zone, Chain Chain)[] _zones = [];
    private volatile IReadOnlyList<ForwardPlugin> _forwarders = [];

    /// <summary>Those of the configured servers.</summary>
    public IReadOnlyList<ForwardPlugin> Forwarders => _forwarders;

    public Func<IPEndPoint, IUpstream> Connect { get; set; } = server => new Upstream(server);

    public ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken)
    {
        foreach (var (zone, chain) in _zones)
        {
            if (DnsName.IsInZone(exchange.Request.Name, zone.Wire))
            {
                return chain.ServeAsync(exchange, cancellationToken);
            }
        }

        return next.ServeAsync(exchange, cancellationToken);
    }

    /// <summary>Replaces all settings at once. Their servers start with empty caches.</summary>
    /// <returns>The health and loop probes of those servers, to run until the next change.</returns>
    public Func<CancellationToken, Task> Apply(IEnumerable<ServerBlock> blocks)
    {
        var probes = new List<Func<CancellationToken, Task>>();
        _forwarders = [];
        _zones =
        [
            .. blocks
                .GroupBy(block => block.Zone)
                .OrderByDescending(zone => zone.Key.Length)
                .Select(zone => (DnsName.Parse(zone.Key), ChainOf(zone, probes))),
        ];
        return stop => probes.Count == 0 ? Task.CompletedTask : Loops.RunTogetherAsync(stop, probes);
    }

    private Chain ChainOf(IGrouping<string, ServerBlock> blocks, List<Func<CancellationToken, Task>> probes)
    {
        var zone = DnsName.Parse(blocks.Key);
        var rules = blocks
            .SelectMany(block => block.Forwards)
            .Concat(zone == DnsName.Root ? [new ForwardRule(".", [])] : []);
        IDnsPlugin[] forwards =
        [
            .. rules
                .OrderByDescending(rule => rule.Zone.Length)
                .Select(rule => new ZoneBranch(rule.Zone, rule.Except, Forwarder(blocks.Key, rule, probes))),
        ];
        List<IDnsPlugin> plugins =
        [
            new RewritePlugin([.. blocks.SelectMany(block => block.Rewrites)]),
            .. blocks.SelectMany(block => block.Hosts).Select(table => new HostsPlugin(table, clusterZone)),
        ];
        var isDelegated = forwards.Length > 0 && zone != clusterZone && DnsName.IsInZone(zone.Wire, clusterZone.Wire);
        if (isDelegated)
        {
            plugins.Add(new ZoneBranch(blocks.Key, [], new Chain(forwards, Rcode.ServerFailure)));
        }

        return new Chain([.. plugins, kubernetes, .. forwards], Rcode.ServerFailure);
    }

    private Chain Forwarder(string blockZone, ForwardRule rule, List<Func<CancellationToken, Task>> probes)
    {
        if (rule.Servers.Count == 0)
        {
            return new Chain([cache, machine]);
        }

        var forward = new ForwardPlugin([.. rule.Servers.Select(Connect)], time, logger)
        {
            ForceTcp = rule.ForceTcp,
            IsSequential = rule.IsSequential,
        };
        var loop = new LoopPlugin(
            forward,
            time,
            logger,
            DnsName.Parse(rule.Zone.Length > blockZone.Length ? rule.Zone : blockZone)
        );
        _forwarders = [.. _forwarders, forward];
        probes.AddRange(forward.ProbeAsync, loop.ProbeAsync);
        return new Chain([loop, new CachePlugin(cache, () => forward.AllAreDown), forward]);
    }
}
