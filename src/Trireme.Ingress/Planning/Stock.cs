using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Metrics;
using Trireme.Ingress.Access;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;
using Trireme.Primitives;

namespace Trireme.Ingress.Planning;

/// <summary>What one plan takes over from the one before.</summary>
internal sealed class Stock(WatchContext context, Upstreams upstreams, MetricsRegistry metrics, IEventRecorder events)
{
    private const int MaxPatternLength = 1024;

    private static readonly TimeSpan s_matchTimeout = TimeSpan.FromSeconds(1);

    // Not disposed when dropped, because requests may still use them. Their connections close when they are idle.
    private readonly Kept<(BackendTls? Tls, int HeaderKiB), SocketsHttpHandler> _handlers = new(k => upstreams.NewHandler(k.Tls, k.HeaderKiB));

    public required AuthClient Auth { get; init; }

    public Kept<(NamespacedName Service, string Port), Upstream> Upstreams { get; } = new(k => upstreams.Add(k.Service, k.Port), (k, _) => upstreams.Remove(k.Service, k.Port));

    public Kept<NamespacedName, TlsSecret> Secrets { get; } = new(name => new TlsSecret(context, name), (_, secret) => secret.Stop());

    public Kept<string, RouteMeter> Meters { get; } = new(
        route => new RouteMeter(metrics, route) { Health = new RouteHealth(route, events, metrics, context.Time) },
        (_, meter) => meter.Remove());

    /// <summary>Each for the whole of a text, in a time that grows with its length only; null for what is no such pattern.</summary>
    public Kept<string, Regex?> Patterns { get; } = new(Compile);

    public Kept<string, Regex?> NginxPatterns { get; } = new(LinearPattern.Compile);

    public Kept<NamespacedName, Followed<ConfigMap>> ConfigMaps { get; } = new(
        name => new Followed<ConfigMap>(context) { Namespace = name.Namespace, Selection = new() { FieldSelector = "metadata.name=" + name.Name } }.Set(true),
        (_, watch) => watch.Set(false));

    /// <summary>By their PEM text; empty if that is invalid.</summary>
    public Kept<string, X509Certificate2Collection> Authorities { get; } = new(ReadAuthorities);

    /// <summary>By namespace.</summary>
    public Kept<string, SemaphoreSlim> HashingTurns { get; } = new(_ => PasswordFile.NewTurns());

    public Kept<(Dictionary<string, byte[]> Data, bool IsMap, SemaphoreSlim Turns), PasswordFile> Passwords { get; } = new(k => new PasswordFile(k.Data, k.IsMap, k.Turns));

    public Kept<(string Owner, double PerSecond, int Burst), ClientRateLimit> RateLimits { get; } = new(k => new ClientRateLimit(k.PerSecond, k.Burst, context.Time));

    /// <summary>The Ingresses whose status is ours, by uid, with the addresses that they were given.</summary>
    public Dictionary<string, string> Ingresses { get; set; } = [];

    public Random Random { get; } = new();

    /// <summary>Gives a backend the connection pool for these settings.</summary>
    public Backend WithTransport(Backend backend, BackendTls? tls, int headerKiB = Backends.Upstreams.HeaderKiB) =>
        tls is null && headerKiB == Backends.Upstreams.HeaderKiB ? backend : backend with { Tls = tls, Handler = _handlers[(tls, headerKiB)] };

    /// <summary>Lets go of what the last plan did not use.</summary>
    public void Sweep()
    {
        Upstreams.Sweep();
        Secrets.Sweep();
        Meters.Sweep();
        Patterns.Sweep();
        NginxPatterns.Sweep();
        ConfigMaps.Sweep();
        Authorities.Sweep();
        HashingTurns.Sweep();
        Passwords.Sweep();
        RateLimits.Sweep();
        _handlers.Sweep();
    }

    private static X509Certificate2Collection ReadAuthorities(string pem)
    {
        try
        {
            return PemCertificates.Read("ca.crt", pem);
        }
        catch (ConfigurationException)
        {
            return [];
        }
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
