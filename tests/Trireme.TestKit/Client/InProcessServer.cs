using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Discovery;
using Trireme.ApiServer.Health;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.ResourceMetrics;
using Trireme.Component.Metrics;
using Trireme.Storage;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.TestKit.Client;

/// <summary>
/// An API server without its listener: everything that stands behind authentication and flow control. Every request comes from one user, who may do everything.
/// </summary>
internal sealed class InProcessServer : IAsyncDisposable
{
    private const string Issuer = "https://kubernetes.default.svc.cluster.local";

    private static readonly IReadOnlyList<string> s_audiences = [Issuer];
    private static readonly UserInfo s_user = new("kubernetes-admin", UserInfo.SystemMasters, UserInfo.AllAuthenticated);
    private static readonly ServiceAccountKeys s_keys = MakeKeys();

    private readonly CancellationTokenSource _stop = new();
    private readonly MetricsRegistry _metrics = new();
    private readonly ServerTime _time;
    private readonly IAuthorizer _authorizer;
    private readonly KubeletTransport _kubelets = new(null, null);
    private readonly ResourceRegistry _registry;
    private readonly ConnectHandler _connect;
    private readonly UsageCollector _usage;
    private readonly DispatchStage _dispatch;
    private readonly Task _running;
    private volatile Connections _connections;

    /// <param name="store">The store, which the caller owns.</param>
    /// <param name="clock">What the server's clock shows.</param>
    /// <param name="authorizer">Who may do what, for those who ask.</param>
    /// <param name="nodes">What the nodes say of what they use.</param>
    /// <param name="gates">Feature gates that are on.</param>
    /// <param name="trash">How long deleted objects are kept.</param>
    public InProcessServer(IRevisionedStore store, TimeProvider clock, IAuthorizer authorizer, INodeReader nodes, FeatureGates gates = default, TimeSpan trash = default)
    {
        (_authorizer, _time) = (authorizer, new ServerTime(clock));
        var settings = new ResourceRegistryOptions { Seed = 7, FeatureGates = gates, OptionalResources = BuiltInResources.SwitchedOn([], gates), TrashRetention = trash };
        _registry = new ResourceRegistry(settings, store, _time, NullLoggerFactory.Instance);
        var options = new ApiServerOptions { TlsCertificateFile = "", TlsPrivateKeyFile = "" };
        var reachable = new ReachableAddresses(_registry, options);
        _connect = new ConnectHandler(
            Services.GetRequiredService<IHttpForwarder>(),
            _registry,
            new KubeletEndpoint(_registry, reachable, options.KubeletPreferredAddressTypes, options.KubeletPort),
            _kubelets,
            new ProxyTarget(_registry, reachable, new Random(7)),
            _time);
        _usage = new UsageCollector(nodes, clock);
        var tokens = new BearerTokenAuthenticator([new ServiceAccountTokenAuthenticator(s_keys, s_audiences, s_audiences, _registry, _time)], _time);
        var probe = new StoreProbe(store, _metrics, _time, NullLogger<StoreProbe>.Instance);
        _dispatch = new DispatchStage(
            _registry,
            _connect,
            new MetricsHandler(_registry, _usage, _time),
            new ComponentStatuses(_registry, probe.Check, _time),
            new AccessReviews(authorizer, _time),
            new IdentityReviews(tokens, s_audiences, _time),
            new TokenRequests(new TokenIssuer(s_keys, Issuer, _time), s_audiences, options.ServiceAccountMaxTokenExpiration, _registry, _time),
            new DiscoveryHandler(() => _registry.Definitions, "localhost", []),
            new ServerHealth(probe, [], NullLogger<ServerHealth>.Instance),
            _metrics,
            ServerVersion.Document(default),
            () => [],
            () => []);
        _connections = Accept();
        _running = _registry.RunAsync(_stop.Token);
    }

    /// <summary>What ASP.NET Core wants to have; the same for all.</summary>
    public static ServiceProvider Services { get; } = new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();

    /// <summary>Ends what runs, watches above all: orderly, as a server does that shuts down, or as when a cable is cut. New requests are served on.</summary>
    public void End(bool orderly)
    {
        var old = Interlocked.Exchange(ref _connections, Accept());
        (orderly ? old.Draining : old.Cut).Cancel();
    }

    /// <summary>Completes when the caches show everything that is in the store now.</summary>
    public Task CatchUpAsync(CancellationToken cancellationToken) => _registry.WaitUntilCurrentAsync("", "pods", cancellationToken).AsTask();

    /// <summary>Answers a request.</summary>
    public Task HandleAsync(HttpContext http) => Admit()(http);

    /// <summary>What answers a request that counts as running from now on: <see cref="End"/> ends it, also before it has begun.</summary>
    public RequestDelegate Admit()
    {
        var connections = _connections;
        return async http =>
        {
            await using var cut = connections.Cut.Token.UnsafeRegister(static context => ((HttpContext)context!).Abort(), http);
            await connections.Pipeline(http);
        };
    }

    public async ValueTask DisposeAsync()
    {
        End(orderly: true);
        await _stop.CancelAsync();
        await _running;
        _connect.Dispose();
        _usage.Dispose();
        _kubelets.Dispose();
        _stop.Dispose();
    }

    private Connections Accept()
    {
        var draining = new CancellationTokenSource();
        var pipeline = new PanicRecoveryStage(
            _authorizer, new RequestMetrics(_metrics, () => _registry.Definitions), _time, NullLogger<PanicRecoveryStage>.Instance, DispatchAsync, draining.Token);
        return new Connections(draining, new CancellationTokenSource(), pipeline.InvokeAsync);
    }

    private Task DispatchAsync(HttpContext http, RequestContext context)
    {
        context.User = s_user;
        return new ProtobufBodyStage(_dispatch.InvokeAsync).InvokeAsync(http, context);
    }

    private static ServiceAccountKeys MakeKeys()
    {
        using var directory = new TempDirectory();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        File.WriteAllText(directory["sa.key"], key.ExportPkcs8PrivateKeyPem());
        return new ServiceAccountKeys([], directory["sa.key"], TimeProvider.System, NullLogger.Instance);
    }

    private sealed record Connections(CancellationTokenSource Draining, CancellationTokenSource Cut, RequestDelegate Pipeline);
}
