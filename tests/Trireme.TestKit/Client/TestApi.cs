using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.Requests;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Storage.InMemory;
using Trireme.TestKit.Storage;

namespace Trireme.TestKit.Client;

/// <summary>The API for tests of what speaks to it: the real server and the real client in one process, without a socket between them.</summary>
/// <remarks>
/// Beside being a client it lets a test look at the state (<see cref="Peek"/>), put objects in place (<see cref="Seed"/>), see what was asked
/// (<see cref="Requests"/>) and break requests and watches. What the API does is not written down here a second time. Thread-safe.
/// </remarks>
public sealed class TestApi : IApiClient, IAsyncDisposable
{
    private readonly TimeProvider _time;
    private readonly UnreliableStore _store = new(new InMemoryStore());
    private readonly StoredObjects _objects;
    private readonly NodesUsage _usage;
    private readonly InProcessListener _listener;
    private readonly ApiClient _client;
    private readonly List<ApiCall> _requests = [];
    private readonly List<InProcessServer> _stopped = [];
    private readonly FeatureGates _gates;
    private readonly TimeSpan _trashRetention;
    private volatile InProcessServer _server;
    private volatile bool _unreachable;

    /// <param name="time">What the server's clock shows; null for the real time.</param>
    /// <param name="namespaces">Namespaces that there are, with what pods need in them, beside those of every cluster.</param>
    public TestApi(TimeProvider? time = null, params IEnumerable<string> namespaces)
        : this(FeatureGates.None, time, namespaces)
    {
    }

    /// <summary>An API with feature gates switched on.</summary>
    public TestApi(FeatureGates gates, TimeProvider? time, params IEnumerable<string> namespaces)
        : this(gates, TimeSpan.Zero, time, namespaces)
    {
    }

    private TestApi(FeatureGates gates, TimeSpan trashRetention, TimeProvider? time, IEnumerable<string> namespaces)
    {
        (_gates, _trashRetention) = (gates, trashRetention);
        _time = time ?? TimeProvider.System;
        _objects = new StoredObjects(_store, _time);
        _usage = new NodesUsage(_objects, _time);
        _server = StartServer();
        _listener = new InProcessListener(HandleAsync);
        var options = new ApiClientOptions { Servers = [new Uri("https://localhost")], Connections = _listener.Connect };
        _client = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, "trireme-test/1");
        foreach (var name in BootstrapPolicy.Namespaces.Concat(namespaces))
        {
            Seed(new Namespace { Metadata = new ObjectMeta { Name = name }, Spec = new NamespaceSpec { Finalizers = ["kubernetes"] }, Status = new NamespaceStatus { Phase = "Active" } });
            Seed(new ServiceAccount { Metadata = new ObjectMeta { Namespace = name, Name = "default" } });
        }
    }

    /// <summary>Called before each request; an exception that it returns is what the client meets instead of an answer.</summary>
    public Func<ApiCall, Exception?>? Intercept { get; set; }

    /// <summary>Called when a request has had its effect; an exception that it returns is what the client meets instead of the answer.</summary>
    public Func<ApiCall, Exception?>? LoseAnswer { get; set; }

    /// <summary>Who else may do what, for those who ask. The user of the requests themselves may do everything.</summary>
    public Func<AuthorizationAttributes, bool> Allows { get; set; } = static _ => true;

    /// <summary>How many processors each container of a pod keeps busy, and how many bytes of memory it takes: what kubelets tell of it. Null when they do not answer.</summary>
    public Func<Pod, (decimal Cores, long MemoryBytes)>? Usage
    {
        get => _usage.OfPod;
        set => _usage.OfPod = value;
    }

    /// <summary>While true no request gets through, and watches that are open break.</summary>
    public bool Unreachable
    {
        get => _unreachable;
        set
        {
            _unreachable = value;
            if (value)
            {
                _server.End(orderly: false);
            }
        }
    }

    /// <summary>While true the store does not say what is newest, as without a quorum: reads that must be confirmed fail.</summary>
    public bool Unconfirmed
    {
        get => _store.IsUnconfirmed;
        set => _store.IsUnconfirmed = value;
    }

    /// <summary>All requests so far, in order.</summary>
    public IReadOnlyList<ApiCall> Requests
    {
        get
        {
            lock (_requests)
            {
                return [.. _requests];
            }
        }
    }

    /// <summary>Those that change anything.</summary>
    public IEnumerable<ApiCall> Writes => Requests.Where(r => r.IsWrite);

    /// <summary>An API that keeps deleted objects, as a cluster's does.</summary>
    public static TestApi WithTrash(TimeProvider? time = null, params IEnumerable<string> namespaces) => new(FeatureGates.None, ClusterDefaults.TrashRetention, time, namespaces);

    public void ClearRequests()
    {
        lock (_requests)
        {
            _requests.Clear();
        }
    }

    /// <summary>Creates or replaces an object as a whole, status included, whatever its version; returns it as stored.</summary>
    /// <exception cref="ArgumentException">The API would refuse it.</exception>
    public T Seed<T>(T obj)
        where T : class, IKubernetesObject<T> => _objects.Put(obj);

    /// <summary>The object as it is now, or null; not counted as a request.</summary>
    public T? Peek<T>(string? @namespace, string name)
        where T : class, IKubernetesObject<T> => _objects.Find<T>(@namespace, name);

    /// <summary>All objects of a kind, ordered by key; not counted as a request.</summary>
    public IReadOnlyList<T> PeekAll<T>(string? @namespace = null)
        where T : class, IKubernetesObject<T> => _objects.List<T>(@namespace);

    /// <summary>Removes an object at once, finalizers or not, as if it had never been protected.</summary>
    public void Remove<T>(string? @namespace, string name)
        where T : class, IKubernetesObject<T> => _objects.Remove<T>(@namespace, name);

    /// <summary>Ends all watches as a server does that shuts down.</summary>
    public void CloseWatches() => _server.End(orderly: true);

    /// <summary>Another server takes over, and history is gone: watches from versions before now get 410.</summary>
    public void ForgetHistory()
    {
        var newest = _store.CurrentRevisionAsync().AsTask().GetAwaiter().GetResult();
        _store.CompactAsync(newest).AsTask().GetAwaiter().GetResult();
        var old = _server;
        _server = StartServer();
        _stopped.Add(old);
        old.End(orderly: true);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _stopped.Append(_server))
        {
            await server.DisposeAsync();
        }

        _client.Dispose();
        _listener.Dispose();
        await _store.DisposeAsync();
    }

    public Task<T> GetAsync<T>(string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.GetAsync<T>(@namespace, name, cancellationToken);

    public Task<T?> FindAsync<T>(string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.FindAsync<T>(@namespace, name, cancellationToken);

    public Task<KubernetesList<T>> ListAsync<T>(string? @namespace, ListOptions? options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.ListAsync<T>(@namespace, options, cancellationToken);

    public IAsyncEnumerable<WatchEvent<T>> WatchAsync<T>(string? @namespace, ListOptions options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.WatchAsync<T>(@namespace, options, cancellationToken);

    public Task<T> CreateAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.CreateAsync(obj, cancellationToken);

    public Task<T> UpdateAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.UpdateAsync(obj, cancellationToken);

    public Task<T> UpdateStatusAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.UpdateStatusAsync(obj, cancellationToken);

    public Task<T> PatchAsync<T>(string? @namespace, string name, Patch patch, string? subresource, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.PatchAsync<T>(@namespace, name, patch, subresource, cancellationToken);

    public Task DeleteAsync<T>(string? @namespace, string name, DeleteRequest? options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => _client.DeleteAsync<T>(@namespace, name, options, cancellationToken);

    public Task<TResult> CreateSubresourceAsync<TBody, TResult>(
        ResourceInfo resource, string? @namespace, string name, string subresource, TBody body, CancellationToken cancellationToken)
        where TBody : class, IModel<TBody>
        where TResult : class, IModel<TResult> =>
        _client.CreateSubresourceAsync<TBody, TResult>(resource, @namespace, name, subresource, body, cancellationToken);

    public Task<HttpResponseMessage> SendAsync(HttpMethod method, string pathAndQuery, ReadOnlyMemory<byte>? body, string? contentType, CancellationToken cancellationToken) =>
        _client.SendAsync(method, pathAndQuery, body, contentType, cancellationToken);

    public IApiClient InTerm(Func<LeaseTerm?> term) => _client.InTerm(term);

    public IApiClient Confirmed() => _client.Confirmed();

    public IApiClient MetadataOnly(bool isList) => _client.MetadataOnly(isList);

    public IApiClient Impatient(TimeSpan attemptTimeout) => _client.Impatient(attemptTimeout);

    private InProcessServer StartServer() => new(_store, _time, new Rights(this), _usage, _gates, _trashRetention);

    private async Task HandleAsync(HttpContext http)
    {
        var call = ApiCall.Of(RequestInfoFactory.Create(http));

        // First of all: a watch that gets past the refusals must not outlive a later end of watches, nor a request that a test has seen escape its refusal.
        var (admitted, unreachable) = (_server.Admit(), _unreachable);
        lock (_requests)
        {
            _requests.Add(call);
        }

        if ((unreachable ? new ApiUnavailableException("The API of the test is unreachable") : Intercept?.Invoke(call)) is { } failure)
        {
            throw failure;
        }

        if (call.Verb == "list" && !Unconfirmed)
        {
            // Informers take any version for their first list; a test that has put something in place means that one.
            await _server.CatchUpAsync(http.RequestAborted);
        }

        if (LoseAnswer is not { } lose || call.Verb == "watch")
        {
            await (call.Verb == "watch" ? admitted(http) : _server.HandleAsync(http));
            return;
        }

        // Held back until it is known whether the client gets it.
        var body = http.Features.GetRequiredFeature<IHttpResponseBodyFeature>();
        using var held = new MemoryStream();
        var holding = new StreamResponseBodyFeature(held);
        http.Features.Set<IHttpResponseBodyFeature>(holding);
        await _server.HandleAsync(http);
        await holding.CompleteAsync();
        http.Features.Set(body);
        if (lose(call) is { } lost)
        {
            throw lost;
        }

        await body.Writer.WriteAsync(held.ToArray(), http.RequestAborted);
    }

    private sealed class Rights(TestApi api) : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) =>
            new(attributes.User.IsIn(UserInfo.SystemMasters) || api.Allows(attributes) ? AuthorizationDecision.Allow : AuthorizationDecision.NoOpinion);

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
