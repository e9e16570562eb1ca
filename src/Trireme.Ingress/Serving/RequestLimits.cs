using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Trireme.Ingress.Serving;

/// <summary>The limits that clients can run into, as documented in docs/guides/ingress.md.</summary>
internal static class RequestLimits
{
    public const int IdleMinutes = 5;

    private const int RequestLineBytes = 32 << 10;
    private const int HeaderBytes = 64 << 10;
    private const int Connections = 32768;

    /// <summary>How long a request may transfer nothing.</summary>
    public static TimeSpan IdleTimeout { get; } = TimeSpan.FromMinutes(IdleMinutes);

    public static void Apply(KestrelServerLimits limits)
    {
        limits.MaxConcurrentConnections = Connections;
        limits.MaxConcurrentUpgradedConnections = Connections;
        limits.MaxRequestBodySize = null;
        limits.MaxRequestLineSize = RequestLineBytes;
        limits.MaxRequestHeadersTotalSize = HeaderBytes;
        limits.MaxRequestHeaderCount = 256;
        limits.Http2.MaxRequestHeaderFieldSize = HeaderBytes;
        limits.Http3.MaxRequestHeaderFieldSize = HeaderBytes;
        limits.Http2.MaxStreamsPerConnection = 100;
        limits.RequestHeadersTimeout = TimeSpan.FromSeconds(60);
        limits.KeepAliveTimeout = TimeSpan.FromSeconds(130);

        // The idle timeout ends stalled transfers. The response rate only covers bytes that are still buffered
        // when the request has been handled, which would otherwise hold their connection forever.
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = new MinDataRate(bytesPerSecond: 1, IdleTimeout);
    }
}
