using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.Cbor;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Discovery;
using Trireme.ApiServer.FlowControl;
using Trireme.ApiServer.Health;
using Trireme.ApiServer.Peers;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Presence;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.ResourceMetrics;
using Trireme.ApiServer.Settings;
using Trireme.ApiServer.Tracing;
using Trireme.Component.Certificates;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer;

/// <summary>
/// One API server: a TLS listener, the pipeline, and the loops beside it. Servers of a cluster are all active; they share nothing but the store.
/// </summary>
/// <remarks>
/// The pipeline, in order:
/// <code>
/// render -> recover -> balance -> authenticate -> trace -> audit -> deadline -> impersonate -> flow control -> authorize
///   -> aggregate -> peers -> decode -> dispatch -> resources | connect | reviews | discovery
/// </code>
/// Shutdown, once <see cref="RunAsync"/> is cancelled:
/// <list type="number">
/// <item>readiness fails and the server leaves the endpoints of <c>default/kubernetes</c>, while it serves on for <see cref="ApiServerOptions.ShutdownDelay"/>;</item>
/// <item>watches and streams end cleanly, and for as long again each request asks its connection to close, so that clients go to another server between two requests;</item>
/// <item>requests that run get <see cref="ApiServerOptions.ShutdownGrace"/> to finish.</item>
/// </list>
/// </remarks>
public sealed class ApiServerHost
{
    private readonly ApiServerOptions _options;
    private readonly IRevisionedStore _store;
    private readonly IResourceRegistry _registry;
    private readonly MetricsRegistry _metrics;
    private readonly ILoggerFactory _loggers;
    private readonly TimeProvider _time;
    private readonly Random _random;
    private readonly TaskCompletionSource<int> _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile string? _shutdown;

    /// <summary>Wires nothing yet; see <see cref="RunAsync"/>.</summary>
    /// <param name="options">What the server needs to know.</param>
    /// <param name="store">The store, which the caller owns.</param>
    /// <param name="registry">Resources over the store, which the caller owns; the host runs its caches.</param>
    /// <param name="metrics">What <c>/metrics</c> shows.</param>
    /// <param name="loggers">Log of every part.</param>
    /// <param name="time">Clock of every part.</param>
    /// <param name="random">Chance (GOAWAY, choice of endpoints); null for an unseeded one.</param>
    public ApiServerHost(
        ApiServerOptions options, IRevisionedStore store, IResourceRegistry registry, MetricsRegistry metrics, ILoggerFactory loggers, TimeProvider time, Random? random = null)
    {
        (_options, _store, _registry, _metrics, _loggers, _time, _random) = (options, store, registry, metrics, loggers, time, random ?? new Random());
    }

    /// <summary>Makes what answers below <c>/ui</c>, behind authorization. It is given a way to GET resources, version and the store's health with the server's own rights.</summary>
    public Func<Func<string, CancellationToken, Task<(int Code, byte[] Body)>>, RequestDelegate>? Page { get; init; }

    /// <summary>What brings the requests; null for the network.</summary>
    internal IListener? Listener { get; init; }

    /// <summary>Puts a stage between authorization and what serves a request; null for none.</summary>
    internal Func<RequestHandler, RequestHandler>? Interpose { get; init; }

    /// <summary>The port, once the server listens; fails with the cause when it cannot.</summary>
    public Task<int> Listening => _listening.Task;

    /// <summary>Completes when <c>/readyz</c> has succeeded for the first time: caches filled, bootstrap objects there.</summary>
    public Task Ready => _ready.Task;

    /// <summary>Serves until cancelled, then shuts down as described above.</summary>
    /// <exception cref="AddressUnavailableException">An address cannot be bound.</exception>
    /// <exception cref="IOException">A file of the options cannot be read.</exception>
    /// <exception cref="ConfigurationException">A file of the options holds no such key or certificate.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await ServeAsync(cancellationToken);
        }
        catch (Exception e)
        {
            _listening.TrySetException(e);
            throw;
        }
        finally
        {
            _listening.TrySetCanceled(CancellationToken.None);
            _ready.TrySetCanceled(CancellationToken.None);
        }
    }

    private async Task ServeAsync(CancellationToken stopping)
    {
        using var draining = new CancellationTokenSource();
        var certificate = new CertificateFiles(_options.TlsCertificateFile, _options.TlsPrivateKeyFile, _time, Log<CertificateFiles>());
        var clientAuthorities = Authorities(_options.ClientCaFile);
        CertificateMetrics.AddTo(_metrics, _options.TlsCertificateFile, _options.ClientCaFile, _options.KubeletClientCertificateFile, _options.RequestHeader?.ClientCaFile);
        var keys = new ServiceAccountKeys(_options.ServiceAccountKeyFiles, _options.ServiceAccountSigningKeyFile, _time, Log<ServiceAccountKeys>());
        var audiences = _options.ApiAudiences.Count > 0 ? _options.ApiAudiences : _options.ServiceAccountIssuers;

        // Authorization: Node and RBAC from memory, kept current by the caches; webhooks where a file names them.
        var policy = BootstrapPolicy.Embedded;
        using var rbac = new RbacIndex(_registry, Log<RbacIndex>());
        using var graph = new NodeGraph(_registry, Log<NodeGraph>());
        var authorizer = new ConfiguredAuthorizer(
            _options.AuthorizationConfigFile, new NodeAuthorizer(graph, policy.NodeRules), new RbacAuthorizer(rbac), _metrics, _time, Log<ConfiguredAuthorizer>());
        using var flows = new FlowController(_options.MaxRequestsInflight, policy.FlowSchemas, policy.PriorityLevels, _registry, Log<FlowController>());

        // Authentication: certificate, then token.
        var configured = new SettingsFile<AuthenticationConfiguration>(
            _options.AuthenticationConfigFile, AuthenticationConfiguration.Schema, file => new(file, _options.ServiceAccountIssuers, _time), _time, Log<AuthenticationConfiguration>());
        List<ITokenAuthenticator> tokenKinds =
        [
            new ServiceAccountTokenAuthenticator(keys, _options.ServiceAccountIssuers, audiences, _registry, _time)
            {
                StaleTokens = _metrics.Counter("serviceaccount_stale_tokens_total", "Verifications of pod tokens that should have been replaced.").With(),
                ValidTokens = _metrics.Counter("serviceaccount_valid_tokens_total", "Verifications of pod tokens within their first hour.").With(),
            },
            new ApiTokenAuthenticator(new BootstrapTokenAuthenticator(_registry, _time), audiences),
            new ApiTokenAuthenticator(new JwtAuthenticator(configured), audiences),
        ];
        if (_options.TokenAuthFile is { } tokenFile)
        {
            tokenKinds.Insert(0, new ApiTokenAuthenticator(new StaticTokenAuthenticator(await File.ReadAllLinesAsync(tokenFile, stopping)), audiences));
        }

        var tokens = new BearerTokenAuthenticator(tokenKinds, _time)
        {
            Outside = _options.TokenWebhook is { } tokenWebhook ? new WebhookTokenAuthenticator(tokenWebhook, audiences, _metrics, _time, Log<WebhookTokenAuthenticator>()) : null,
        };
        List<IAuthenticator> authenticators = clientAuthorities is null ? [tokens] : [new ClientCertificateAuthenticator(clientAuthorities, _time) { NodeOffSince = _options.NodeOffSince }, tokens];

        // Other servers that serve a part of the API.
        var loopback = new Loopback(_registry, authorizer);
        var reachable = new ReachableAddresses(_registry, _options);
        var proxyClient = ClientCertificate(_options.ProxyClientCertificateFile, _options.ProxyClientKeyFile);
        var frontProxy = new FrontProxy(_options.RequestHeader ?? new() { ClientCaFile = "" }, proxyClient);
        using var peers = PeerProxy.Create(_options, proxyClient, clientAuthorities, _registry, _time, _loggers);
        authenticators.AddRange(peers is null ? [] : [peers.Identity]);
        var extensions = new ApiServices(_registry, loopback, spec => new ExtensionServer(spec, _registry, reachable.Find, frontProxy, _time), _time, Log<ApiServices>());
        ServerMetrics.AddTo(_metrics, flows, extensions, _registry);

        // Health and what must happen once.
        var hooks = new BootstrapHooks(_options, _registry, loopback, clientAuthorities, _time, Log<BootstrapHooks>());
        var readiness = new ReadinessStream(_time, stopping);
        var probe = new StoreProbe(_store, _metrics, _time, Log<StoreProbe>()) { SinceLastChange = () => _registry.SinceLastChange, Failed = readiness.OnFailure };
        var health = new ServerHealth(
            probe,
            [
                new HealthCheck("informer-sync", () => _registry.UnsyncedResources is { Count: > 0 } unsynced ? $"caches not synced: {string.Join(", ", unsynced.Take(5))}" : null),
                .. hooks.Checks,
                new HealthCheck("poststarthook/apiservice-registration-controller", () => extensions.HasSynced ? null : "not finished"),
                new HealthCheck("shutdown", () => _shutdown),
            ],
            Log<ServerHealth>())
        {
            Stream = readiness,
        };

        var kubeletClient = ClientCertificate(_options.KubeletClientCertificateFile, _options.KubeletClientKeyFile);
        using var transport = new KubeletTransport(kubeletClient, Authorities(_options.KubeletCertificateAuthorityFile));
        await using var audit = _options.AuditLog is { } auditLog ? new AuditLog(auditLog, _metrics, Log<AuditLog>()) : null;
        await using var auditWebhook = _options.AuditWebhook is { } receiver ? new AuditWebhook(receiver, _metrics, _time, Log<AuditWebhook>()) : null;
        await using var listener = Listener ?? new KestrelListener(_options, certificate, _loggers, _time);
        var forwarder = listener.Forwarder;
        var kubelets = new KubeletEndpoint(_registry, reachable, _options.KubeletPreferredAddressTypes, _options.KubeletPort);
        using var connect = new ConnectHandler(forwarder, _registry, kubelets, transport, new ProxyTarget(_registry, reachable, _random), _time);
        using var usage = new UsageCollector(new KubeletReader(kubelets, transport, _time), _time);

        var issuer = _options.ServiceAccountIssuers[0];
        var address = PublicAddress(_options.SecurePort);
        var version = ServerVersion.Document(_options.EmulatedVersion);
        string[] pages = _options.EmulatedVersion.Lacks("ComponentStatusz") ? [] : [StatusPages.StatusPath, StatusPages.FlagsPath];
        string[] paths = [.. health.Paths, "/metrics", ServerHealth.IndicatorsPath, .. pages, "/version", OpenIdDocuments.ConfigurationPath, OpenIdDocuments.KeysPath];
        var dispatch = new DispatchStage(
            _registry,
            connect,
            new MetricsHandler(_registry, usage, _time),
            new ComponentStatuses(_registry, probe.Check, _time),
            new AccessReviews(authorizer, _time),
            new IdentityReviews(tokens, audiences, _time),
            new TokenRequests(new TokenIssuer(keys, issuer, _time), audiences, _options.ServiceAccountMaxTokenExpiration, _registry, _time)
            {
                ExtendsPodTokens = _options.ServiceAccountExtendTokenExpiration,
            },
            new DiscoveryHandler(() => _registry.Definitions, address, paths)
            {
                Extensions = extensions.Versions,
                OfPeers = peers is null ? null : peers.Directory.Resources,
            },
            health,
            _metrics,
            version,
            () => OpenIdDocuments.Configuration(issuer, address, keys),
            keys.ToJsonWebKeySet,
            Page?.Invoke((path, stop) => GetAsync(loopback, health, version, path, stop)))
        {
            StatusPages = pages is [] ? null : new(_options.Flags, paths, _time),
        };

        // The pipeline, from its end.
        RequestHandler local = new ProtobufBodyStage(dispatch.InvokeAsync).InvokeAsync;
        var aggregation = new AggregationStage(extensions, frontProxy, forwarder, peers?.Before(local, forwarder, _metrics) ?? local);
        var (authorized, servesCbor) = (AuditedBodies.Before(Interpose?.Invoke(aggregation.InvokeAsync) ?? aggregation.InvokeAsync), _options.FeatureGates.HasFlag(FeatureGates.Cbor));
        var authorization = new AuthorizationStage(authorizer, () => rbac.HasSynced && graph.HasSynced, servesCbor ? new CborBodyStage(authorized).InvokeAsync : authorized);
        var flowControl = new FlowControlStage(flows, _metrics, _time, authorization.InvokeAsync);
        var impersonation = new ImpersonationStage(authorizer, flowControl.HoldAsync, flowControl.InvokeAsync);
        var deadline = new DeadlineStage(_time, impersonation.InvokeAsync);
        var auditing = new AuditStage(audit, auditWebhook, new(_options.AuditPolicyFile, AuditRules.Schema, file => new(file), _time, Log<AuditRules>()), _time, deadline.InvokeAsync);
        var spans = new SpanExporter(new(_options.TracingConfigFile, TracingConfiguration.Schema, file => new(file), _time, Log<TracingConfiguration>()), _metrics, _time, Log<SpanExporter>());
        var tracing = new TracingStage(spans, _time, auditing.InvokeAsync);
        var authentication = new AuthenticationStage(
            authenticators, path => _options.AnonymousAuth && configured.Current?.AdmitsStrangers(path) != false, Log<AuthenticationStage>(), tracing.InvokeAsync);
        var balance = new ConnectionBalanceStage(_options.GoawayChance, _random, authentication.InvokeAsync, draining.Token);
        var recovery = new PanicRecoveryStage(authorizer, new RequestMetrics(_metrics, () => _registry.Definitions), _time, Log<PanicRecoveryStage>(), balance.InvokeAsync, draining.Token);
        var rendering = new RenderingStage(servesCbor ? new CborAnswerStage(_time, recovery.InvokeAsync).InvokeAsync : recovery.InvokeAsync);

        var port = await listener.StartAsync(rendering.InvokeAsync, stopping);
        _listening.TrySetResult(port);
        Log<ApiServerHost>().LogInformation("Listening on {Addresses}", string.Join(", ", _options.BindAddresses.Select(a => new IPEndPoint(a, port))));

        // These outlive the stop signal: requests are served until the last connection is gone.
        using var served = new CancellationTokenSource();
        await Loops.RunTogetherAsync(
            served.Token,
            _registry.RunAsync,
            probe.RunAsync,
            extensions.RunAsync,
            stop => peers?.Directory.RunAsync(stop) ?? Task.CompletedTask,
            spans.RunAsync,
            new FlowSchemaConditions(_registry, loopback, _time, Log<FlowSchemaConditions>()).RunAsync,
            new LocalApiServices(_registry, loopback, _time, Log<LocalApiServices>()).RunAsync,
            async failed =>
            {
                using var stopped = CancellationTokenSource.CreateLinkedTokenSource(stopping, failed);
                await Loops.RunTogetherAsync(
                    stopped.Token, hooks.RunAsync, stop => AnnounceWhenReadyAsync(health, stop), stop => LeasesAsync(loopback, port, peers, stop), FailReadinessOnStopAsync);
                failed.ThrowIfCancellationRequested();
                await DrainAsync(listener, draining);
                await served.CancelAsync();
            });
        Log<ApiServerHost>().LogInformation("Stopped");
    }

    private async Task FailReadinessOnStopAsync(CancellationToken stopping)
    {
        await Task.Delay(Timeout.InfiniteTimeSpan, _time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _shutdown = "process is shutting down";
    }

    private async Task DrainAsync(IListener listener, CancellationTokenSource draining)
    {
        await Task.Delay(_options.ShutdownDelay, _time, CancellationToken.None);
        await draining.CancelAsync();

        // What is closed in the moment in which a client sends something is lost for it: who is busy leaves by himself, and only silent connections are left to be closed.
        await Task.Delay(_options.ShutdownDelay, _time, CancellationToken.None);
        using var grace = new CancellationTokenSource(_options.ShutdownGrace, _time);
        await listener.StopAsync(grace.Token);
    }

    private static async Task<(int Code, byte[] Body)> GetAsync(Loopback loopback, ServerHealth health, byte[] version, string path, CancellationToken cancellationToken)
    {
        var (code, body) = path switch
        {
            "/version" => new(StatusCodes.Status200OK, version),
            "/readyz/etcd" => new(health.IsReady ? StatusCodes.Status200OK : StatusCodes.Status500InternalServerError, []),
            _ when path.StartsWith("/api", StringComparison.Ordinal) => await loopback.SendAsync("GET", path, default, null, cancellationToken),
            _ => new LoopbackAnswer(StatusCodes.Status404NotFound, []),
        };
        return (code, body);
    }

    private async Task AnnounceWhenReadyAsync(ServerHealth health, CancellationToken cancellationToken)
    {
        while (!health.IsReady)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), _time, cancellationToken);
        }

        _ready.TrySetResult();
        Log<ApiServerHost>().LogInformation("Ready");
    }

    /// <summary>Announces the server to the cluster once it is ready, and takes it out again when it stops.</summary>
    private async Task LeasesAsync(Loopback loopback, int port, PeerProxy? peers, CancellationToken stopping)
    {
        if (_options.AdvertiseAddress is not { } address)
        {
            return;
        }

        await _ready.Task.WaitAsync(stopping);
        var leases = new ServerLeases(new ServerAddress(address, port), loopback, _registry, _time, Log<ServerLeases>())
        {
            ResourcesDigest = peers?.Directory.Digest,
            Neighbor = peers is null ? null : new NeighborCheck(peers.Readiness.IsReadyAsync),
        };
        await leases.RunAsync(stopping);
    }

    private CertificateFiles? ClientCertificate(string? path, string? key) => path is null || key is null ? null : new CertificateFiles(path, key, _time, Log<CertificateFiles>());

    private CertificateAuthorityFile? Authorities(string? path) => path is null ? null : new CertificateAuthorityFile(path, _time, Log<CertificateAuthorityFile>());

    private string PublicAddress(int port) =>
        new IPEndPoint(_options.AdvertiseAddress ?? _options.BindAddresses.FirstOrDefault(a => !a.Equals(IPAddress.Any)) ?? IPAddress.Loopback, port).ToString();

    private ILogger<T> Log<T>() => _loggers.CreateLogger<T>();
}
