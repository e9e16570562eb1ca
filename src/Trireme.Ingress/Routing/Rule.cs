using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Routing;

/// <summary>Where a share of a rule's requests goes.</summary>
/// <param name="Upstream">Null when the reference leads nowhere: that share gets an error.</param>
/// <param name="IsHttp2">Whether it is spoken to in HTTP/2.</param>
internal sealed record Backend(Upstream? Upstream, bool IsHttp2)
{
    public int Weight { get; init; } = 1;

    public string PortName { get; init; } = "";

    /// <summary>Whether the port's <c>appProtocol</c> is an encrypted one.</summary>
    public bool ExpectsTls { get; init; }

    public BackendTls? Tls { get; init; }

    /// <summary>Its connection pool; null for the common one.</summary>
    public HttpMessageHandler? Handler { get; init; }

    public Filters Filters { get; init; } = Filters.None;
}

/// <summary>Whether a rule relays whole TLS connections instead of requests, and who decrypts them.</summary>
internal enum TunnelMode
{
    None,
    Passthrough,
    Terminate,
}

/// <summary>When a request is sent again although a backend may have seen it.</summary>
internal sealed record RetryPolicy(int Attempts, int[] Codes, TimeSpan Backoff);

/// <summary>Numbers from 0 to below 1 that are evenly spread over any stretch of requests, however short.</summary>
internal sealed class Dice(int seed)
{
    private const uint GoldenRatio = 2654435769;

    private uint _count = (uint)seed;

    public double Next() => unchecked(Interlocked.Increment(ref _count) * GoldenRatio) / (uint.MaxValue + 1.0);
}

/// <summary>What is done with the requests that a match has chosen.</summary>
internal sealed class Rule(RouteMeter meter, Backend[] backends, Dice dice)
{
    private readonly long _total = backends.Sum(b => (long)b.Weight);

    public RouteMeter Meter => meter;

    /// <summary>The status for a request that has no valid backend.</summary>
    public int WithoutBackend { get; init; } = 500;

    /// <summary>Whether it refuses its requests because of an access restriction that is not enforced.</summary>
    public bool IsClosed { get; init; }

    /// <summary>Whether plain HTTP is redirected to HTTPS.</summary>
    public bool RequiresHttps { get; init; }

    public Filters Filters { get; init; } = Filters.None;

    /// <summary>For all of a request; null for no limit.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>For each try; null for no limit.</summary>
    public TimeSpan? BackendTimeout { get; init; }

    /// <summary>Whether the rule says anything of timeouts, if only that there shall be none.</summary>
    public bool IsPatient { get; init; }

    public RetryPolicy? Retry { get; init; }

    public TunnelMode Tunnel { get; init; }

    public IGuard? Guard { get; init; }

    /// <summary>Whether its requests must not fall to another rule.</summary>
    public bool IsRestricted => IsClosed || Guard?.Restricts == true;

    /// <summary>Whether it changes how the TLS handshake of its host is answered.</summary>
    public bool AffectsHandshake => Tunnel != TunnelMode.None || Guard?.AsksForCertificate == true;

    public Canary? Canary { get; init; }

    public SessionCookie? Session { get; init; }

    public long? MaxBodyBytes { get; init; }

    /// <summary>How long nothing may pass in either direction; null for the default.</summary>
    public TimeSpan? IdleTimeout { get; init; }

    /// <summary>How long endpoints that do not answer a connection are tried, at least.</summary>
    public TimeSpan ConnectTimeout { get; init; } = DefaultConnectTimeout;

    /// <summary>As in ingress-nginx. A busy pod with a full accept queue does not answer either.</summary>
    public static TimeSpan DefaultConnectTimeout { get; } = TimeSpan.FromSeconds(5);

    /// <summary>A rule that keeps its requests from every backend.</summary>
    public static Rule Closed(RouteMeter meter, TunnelMode tunnel = TunnelMode.None) => new(meter, [], new Dice(0)) { Tunnel = tunnel, IsClosed = true, WithoutBackend = 503 };

    /// <summary>One of the backends, by their weights; null when none has any.</summary>
    public Backend? Choose()
    {
        var left = backends.Length > 1 ? (long)(dice.Next() * _total) : 0;
        foreach (var backend in backends)
        {
            if ((left -= backend.Weight) < 0)
            {
                return backend;
            }
        }

        return null;
    }
}
