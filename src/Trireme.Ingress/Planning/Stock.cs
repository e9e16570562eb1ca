using System.Text.RegularExpressions;
using Trireme.Client;
using Trireme.Component.Metrics;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>What one plan takes over from the one before.</summary>
internal sealed class Stock(WatchContext context, Upstreams upstreams, MetricsRegistry metrics)
{
    private const int MaxPatternLength = 1024;

    private static readonly TimeSpan s_matchTimeout = TimeSpan.FromSeconds(1);

    public Kept<(NamespacedName Service, string Port), Upstream> Upstreams { get; } = new(k => upstreams.Add(k.Service, k.Port), (k, _) => upstreams.Remove(k.Service, k.Port));

    public Kept<NamespacedName, TlsSecret> Secrets { get; } = new(name => new TlsSecret(context, name), (_, secret) => secret.Stop());

    public Kept<string, RouteMeter> Meters { get; } = new(route => new RouteMeter(metrics, route), (_, meter) => meter.Remove());

    /// <summary>Each for the whole of a text, in a time that grows with its length only; null for what is no such pattern.</summary>
    public Kept<string, Regex?> Patterns { get; } = new(Compile);

    /// <summary>The Ingresses whose status is ours, by uid, with the addresses that they were given.</summary>
    public Dictionary<string, string> Ingresses { get; set; } = [];

    public Random Random { get; } = new();

    /// <summary>Lets go of what the last plan did not use.</summary>
    public void Sweep()
    {
        Upstreams.Sweep();
        Secrets.Sweep();
        Meters.Sweep();
        Patterns.Sweep();
    }

    private static Regex? Compile(string pattern)
    {
        try
        {
            // By itself first: "a)|(b" must not get out of the group.
            return pattern.Length > MaxPatternLength ? null : new Regex($@"\A(?:{new Regex(pattern)})\z", RegexOptions.NonBacktracking | RegexOptions.CultureInvariant, s_matchTimeout);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }
}
