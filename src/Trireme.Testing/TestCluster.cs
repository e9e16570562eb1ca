using System.Security.Cryptography.X509Certificates;
using System.Text;
using k8s;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Component.Lifetime;
using Trireme.Controllers;
using Trireme.Kubelet.Hollow;
using Trireme.Primitives;
using Trireme.Scheduler;
using Trireme.Storage.InMemory;

namespace Trireme.Testing;

/// <summary>A Kubernetes control plane in this process, on a port of 127.0.0.1: the API server, controllers and scheduler of a real Trireme, over a store in memory.</summary>
/// <remarks>Clusters share no object, so tests can run side by side. All members are thread-safe.</remarks>
/// <example><code>
/// await using var cluster = await TestCluster.StartAsync();
/// var namespaces = await cluster.Client.CoreV1.ListNamespaceAsync();
/// </code></example>
public sealed class TestCluster : IAsyncDisposable
{
    private readonly TestClusterOptions _options;
    private readonly InMemoryStore _store;
    private readonly Credentials _credentials = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly SemaphoreSlim _changing = new(1); // one start or stop of a server at a time
    private readonly Server?[] _servers;
    private readonly Lazy<ApiClient> _own;
    private readonly Lazy<IDisposable> _client; // not by its own type, which is huge: to load it would slow the first start
    private readonly Lazy<string> _kubeconfig;
    private readonly Lock _disposing = new();
    private volatile Task? _disposal;
    private FrontDoor? _door;
    private Task _components = Task.CompletedTask;

    private TestCluster(TestClusterOptions options, InMemoryStore store, TimeSpan ahead)
    {
        (_options, _store, _servers, Clock) = (options, store, new Server?[options.Servers], new TestClock(ahead));
        _own = new(() => ApiClient.Create(
            new ApiClientOptions { Servers = [Address], CertificateAuthority = PemSource.FromText(Credentials.Authority), Token = _credentials.OwnToken, Pings = false },
            options.LoggerFactory, Clock.Calendar, ProductVersion.UserAgent("testing")));
        _client = new(() => new Kubernetes(Configuration));
        _kubeconfig = new(() => _credentials.WriteKubeconfig(Address));
        Faults = new ClusterFaults(stop => Server.StartAsync(_credentials.Options, _options, _store.Fork(), Clock.Calendar, next => next, stop), () => Manifests, Clock);
    }

    /// <summary>The certificate of the authority that signed <see cref="CreateServingCertificate"/>, in PEM: the <c>caBundle</c> of a webhook in the test's process.</summary>
    public static byte[] CaBundle => Encoding.ASCII.GetBytes(Credentials.Authority);

    /// <summary>Where the API is.</summary>
    public Uri Address { get; private set; } = null!;

    /// <summary>The administrator's client. It is the cluster's to dispose.</summary>
    public IKubernetes Client => (IKubernetes)_client.Value;

    /// <summary>A new configuration of the administrator, for a client of one's own.</summary>
    public KubernetesClientConfiguration Configuration => ConfigurationWith(_credentials.AdminToken, "default");

    /// <summary>The path of the administrator's kubeconfig, for kubectl, helm or a program under test. The file goes with the cluster.</summary>
    public string Kubeconfig => _kubeconfig.Value;

    /// <summary>Dates of objects and tokens go by it, and all that controllers wait for: CronJobs, deadlines, back-off.</summary>
    public TestClock Clock { get; }

    /// <summary>Conflicts, errors, delays, stale reads, ended watches and lost Leases.</summary>
    public ClusterFaults Faults { get; }

    private Manifests Manifests => new(_own.Value, () => [.. _servers.OfType<Server>()]);

    /// <summary>Starts a cluster, and returns when it is ready: its manifests are in force, and its nodes are there.</summary>
    /// <param name="options">What it is made of; null for one server with all controllers and no node.</param>
    /// <param name="cancellationToken">Ends the start, and no cluster that has started.</param>
    /// <exception cref="ArgumentException">An option names what there is not.</exception>
    /// <exception cref="TestClusterException">A manifest cannot be read or is refused.</exception>
    public static Task<TestCluster> StartAsync(TestClusterOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new();
        Credentials.Prepare();
        ThrowIfWrong(options);
        return LaunchAsync(options, new InMemoryStore(), TimeSpan.Zero, cancellationToken);
    }

    /// <summary>A certificate with its key for 127.0.0.1, ::1 and localhost, with which a test serves a webhook; the caller disposes it.</summary>
    public static X509Certificate2 CreateServingCertificate() => Credentials.ServingCertificate();

    /// <summary>Starts another cluster with the objects, options and time that this one has now. From then on neither knows of the other.</summary>
    /// <param name="cancellationToken">Ends the start.</param>
    public Task<TestCluster> ForkAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_disposal is not null, this);
        return LaunchAsync(_options with { Manifests = [] }, _store.Fork(), Clock.Ahead, cancellationToken);
    }

    /// <summary>Applies objects in their order, by server-side apply. A CustomResourceDefinition is served when this goes on.</summary>
    /// <param name="yaml">Documents of YAML or JSON. Objects without a namespace go to <c>default</c>; unknown fields are refused.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="TestClusterException">It cannot be read, or an object is refused: those before it stay.</exception>
    public Task ApplyAsync(string yaml, CancellationToken cancellationToken = default) => Task.Run(() => Manifests.ApplyAsync(Manifests.Parse(yaml, "The YAML"), cancellationToken), cancellationToken);

    /// <summary>Applies objects of the client library as <see cref="ApplyAsync"/> does, such as the definitions that KubeOps makes of its types.</summary>
    /// <param name="objects">Each with its <c>apiVersion</c> and <c>kind</c>, or of a type that names them.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="TestClusterException">One is refused: those before it stay.</exception>
    public Task ApplyObjectsAsync(IEnumerable<IKubernetesObject> objects, CancellationToken cancellationToken = default) => Task.Run(
        () => Manifests.ApplyAsync(objects.Select(obj => ApiDocument.Parse(KubernetesJson.Serialize(obj.Kind is null ? obj.Initialize() : obj))), cancellationToken), cancellationToken);

    /// <summary>Sends the calls of webhooks that name a Service to a server of the test, so that manifests can stay as they are in production.</summary>
    /// <remarks>It changes the CustomResourceDefinitions and webhook configurations that are there now, and returns when that is in force. Webhooks with a <c>url</c> stay as they are.</remarks>
    /// <param name="server">Where the test serves them with <see cref="CreateServingCertificate"/>, as in <c>https://127.0.0.1:5001</c>. Each keeps its path.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="ArgumentException">The address is not one of HTTPS on this machine's loopback.</exception>
    /// <exception cref="TestClusterException">A change is refused: those before it stay.</exception>
    public Task RedirectWebhooksAsync(Uri server, CancellationToken cancellationToken = default) => server is { IsAbsoluteUri: true, Scheme: "https", IsLoopback: true }
        ? Task.Run(() => Manifests.RedirectWebhooksAsync(server, cancellationToken), cancellationToken)
        : throw new ArgumentException($"\"{server}\" is not an https URL on 127.0.0.1, ::1 or localhost", nameof(server));

    /// <summary>A configuration with the token of a ServiceAccount, so that the code under test has the rights that it has in production and no more.</summary>
    /// <param name="namespace">Of the ServiceAccount.</param>
    /// <param name="serviceAccount">Its name.</param>
    /// <param name="cancellationToken">Ends the request.</param>
    /// <exception cref="TestClusterException">There is no such ServiceAccount.</exception>
    public async Task<KubernetesClientConfiguration> ConfigurationOfAsync(string @namespace, string serviceAccount, CancellationToken cancellationToken = default)
    {
        var request = new ApiDocument("authentication.k8s.io/v1", "TokenRequest") { ["spec"] = new ApiObject { ["expirationSeconds"] = (long)TimeSpan.FromDays(365).TotalSeconds } };
        var path = $"/api/v1/namespaces/{Uri.EscapeDataString(@namespace)}/serviceaccounts/{Uri.EscapeDataString(serviceAccount)}/token";
        var answer = await Manifests.AskAsync($"ServiceAccount \"{serviceAccount}\"", HttpMethod.Post, path, request, "application/json", cancellationToken);
        return ConfigurationWith(answer.Status!.GetString("token")!, @namespace);
    }

    /// <summary>Stops an API server: its watches end, and the others take its share. While none runs, requests are broken off.</summary>
    /// <param name="index">From 0 to below <see cref="TestClusterOptions.Servers"/>. One that does not run stays so.</param>
    /// <exception cref="ArgumentOutOfRangeException">There is no such server.</exception>
    public Task StopServerAsync(int index) => ChangeAsync(index, async () =>
    {
        if (Interlocked.Exchange(ref _servers[index], null) is { } server)
        {
            await server.DisposeAsync();
        }
    });

    /// <summary>Starts an API server again, with empty caches, and returns when it takes requests.</summary>
    /// <param name="index">From 0 to below <see cref="TestClusterOptions.Servers"/>. One that runs goes on.</param>
    /// <param name="cancellationToken">Ends the start.</param>
    /// <exception cref="ArgumentOutOfRangeException">There is no such server.</exception>
    public Task StartServerAsync(int index, CancellationToken cancellationToken = default) => ChangeAsync(index, async () =>
    {
        ObjectDisposedException.ThrowIf(_disposal is not null, this);
        _servers[index] ??= await Server.StartAsync(_credentials.Options, _options, _store, Clock.Calendar, Faults.Before, cancellationToken);
    });

    /// <summary>Stops all of it, and removes its files. If a controller has crashed, that is thrown.</summary>
    public ValueTask DisposeAsync()
    {
        lock (_disposing)
        {
            return new(_disposal ??= Task.Run(StopAsync));
        }
    }

    private static void ThrowIfWrong(TestClusterOptions options)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(options.Servers, 1);
        ArgumentOutOfRangeException.ThrowIfNegative(options.Nodes);
        if (options.Controllers.FirstOrDefault(word => !ControllerTable.IsKnown(word)) is { } unknown)
        {
            throw new ArgumentException($"\"{unknown}\" is not in the list of known controllers", nameof(options));
        }

        try
        {
            BuiltInResources.SwitchedOn(options.RuntimeConfig);
            _ = options.Emulated;
        }
        catch (FormatException e)
        {
            throw new ArgumentException(e.Message, nameof(options), e);
        }
    }

    // On the thread pool: loops that began in a test framework's synchronization context would stay in it.
    private static Task<TestCluster> LaunchAsync(TestClusterOptions options, InMemoryStore store, TimeSpan ahead, CancellationToken cancellationToken) => Task.Run(
        async () =>
        {
            var cluster = new TestCluster(options, store, ahead);
            try
            {
                await cluster.BeginAsync(cancellationToken);
                return cluster;
            }
            catch
            {
                await cluster.DisposeAsync();
                throw;
            }
        },
        cancellationToken);

    private async Task BeginAsync(CancellationToken cancellationToken)
    {
        // Side by side, since each part of a first start waits for its code to be compiled. What the components ask is held at the door until the servers are ready.
        var nodes = Enumerable.Range(1, _options.Nodes).Select(number => $"node-{number}").ToList();
        var serving = Task.WhenAll(Enumerable.Range(0, _servers.Length).Select(index => StartServerAsync(index, cancellationToken)));
        var reading = Task.Run(() => Manifests.Read(_options.Manifests), cancellationToken);
        await Task.WhenAll(reading, serving, OpenAsync());
        var objects = await reading;

        // No pod is admitted without the ServiceAccount.
        var hasAccounts = ControllerTable.IsEnabled(_options.Controllers, "serviceaccount-controller");
        await Patience.UntilAsync(
            "the nodes and the default ServiceAccount exist",
            () => _components.IsFaulted || (nodes.TrueForAll(IsThere) && (!hasAccounts || _servers.All(s => s!.Registry.Get("", "serviceaccounts", "default", "default") is not null))),
            cancellationToken);
        await (_components.IsFaulted ? _components : objects.Count > 0 ? Manifests.ApplyOfFilesAsync(objects, cancellationToken) : Task.CompletedTask);

        async Task OpenAsync()
        {
            Address = await (_door = new FrontDoor(_servers, serving)).OpenAsync(cancellationToken);
            _components = Loops.RunTogetherAsync(_stop.Token, Components(nodes));
        }

        bool IsThere(string node) => _servers.All(s => s!.Registry.Get("", "nodes", null, node) is { } known && ApiDocument.Parse(known.Json.Span).Status?.GetArray("conditions") is { Count: > 0 });
    }

    private IEnumerable<Func<CancellationToken, Task>> Components(List<string> nodes)
    {
        var loggers = _options.LoggerFactory;
        if (_options.Controllers.Count > 0)
        {
            // To the controller of nodes a leap of the clock is a halt, after which it blames no node for its silence. So it is told which have power.
            var options = new ControllerManagerOptions
            {
                LeaderElect = false, HealthPort = null, Controllers = _options.Controllers, RootCaFile = _credentials.AuthorityFile, WatchHalts = HaltWatch.ByClockAlone,
                EmulatedVersion = _options.Emulated, NodeOutages = nodes.Count > 0 ? new NodePower(_own.Value, nodes, Clock).OutagesAsync : null,
                RecordsOutages = _options.RecordsTimeline,
            };
            yield return stop => Task.Run(() => ControllerManager.RunAsync(options, _own.Value, loggers, Clock, stop), stop);
        }

        if (nodes.Count > 0)
        {
            yield return stop => Task.Run(() => SchedulerHost.RunAsync(new SchedulerOptions { LeaderElect = false, SecurePort = null }, _own.Value, loggers, Clock, stop), stop);
            var hollow = new HollowOptions { Nodes = [.. nodes.Select(name => (name, default(string)))], EmulatedVersion = _options.Emulated };
            yield return new HollowKubelet(hollow, _own.Value, loggers, Clock).RunAsync;
        }
    }

    private KubernetesClientConfiguration ConfigurationWith(string token, string @namespace) => new()
    {
        Host = Address.GetLeftPart(UriPartial.Authority),
        AccessToken = token,
        Namespace = @namespace,
        SslCaCerts = PemCertificates.Read("ca.crt", Credentials.Authority),
        FirstMessageHandlerSetup = static handler => handler.UseProxy = false, // .NET would ask HTTPS_PROXY for 127.0.0.1 too
    };

    private Task ChangeAsync(int index, Func<Task> change)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(index, _servers.Length);
        return Task.Run(async () =>
        {
            await _changing.WaitAsync();
            try
            {
                await change();
            }
            finally
            {
                _changing.Release();
            }
        });
    }

    private async Task StopAsync()
    {
        await Faults.EndAsync();
        await _stop.CancelAsync();
        await _components.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var servers = Task.WhenAll(Enumerable.Range(0, _servers.Length).Select(StopServerAsync));
        await servers.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (_client.IsValueCreated ? _client.Value : null)?.Dispose();
        (_own.IsValueCreated ? _own.Value : null)?.Dispose();
        await (_door?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _store.DisposeAsync();
        _credentials.Dispose();
        await Task.WhenAll(_components, servers);
    }
}
