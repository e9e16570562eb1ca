using Grpc.Net.Client;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>A connection to one member with the stubs that use it.</summary>
/// <remarks>A plain channel: the library's own balancing sticks to members that are stopped or unreachable.</remarks>
internal sealed class EtcdChannel : IDisposable
{
    // Members close connections that ping more often than every 5 s, or that ping without an open call (--grpc-keepalive-min-time).
    private static readonly TimeSpan s_keepAlivePingDelay = TimeSpan.FromSeconds(10);

    private readonly GrpcChannel _channel;

    /// <summary>Opens a connection of its own, for a long transfer.</summary>
    public EtcdChannel(Uri endpoint, EtcdOptions options)
        : this(endpoint, CreateHandler(options.Tls is { } files ? new TlsCredentials(files) : null, options.TotalTimeout))
    {
    }

    public EtcdChannel(Uri endpoint, HttpMessageHandler handler)
    {
        _channel = GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = handler is not SharedConnection,
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
        });
        Kv = new KV.KVClient(_channel);
        Watch = new Watch.WatchClient(_channel);
        Cluster = new Rpc.Cluster.ClusterClient(_channel);
        Maintenance = new Maintenance.MaintenanceClient(_channel);
    }

    public KV.KVClient Kv { get; }

    public Watch.WatchClient Watch { get; }

    public Rpc.Cluster.ClusterClient Cluster { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    /// <summary>Ends every call in flight and closes the connection, unless it is shared.</summary>
    public void Dispose() => _channel.Dispose();

    public static SocketsHttpHandler CreateHandler(TlsCredentials? tls, TimeSpan connectTimeout)
    {
        var handler = new SocketsHttpHandler
        {
            EnableMultipleHttp2Connections = true,
            KeepAlivePingDelay = s_keepAlivePingDelay,
            KeepAlivePingTimeout = PeerConnection.ProcessTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            PooledConnectionIdleTimeout = TimeSpan.FromSeconds(60),
            InitialHttp2StreamWindowSize = 1 << 20,
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
        };

        // Without a callback of ours the channel would add its own connecting and backing off.
        PeerConnection.Configure(handler, connectTimeout);
        if (tls is not null)
        {
            handler.SslOptions = tls.CreateOptions();

            // A renewed certificate is used by new connections only.
            handler.PooledConnectionLifetime = TimeSpan.FromMinutes(30);
        }

        return handler;
    }
}
