using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.Client.Configuration;
using Trireme.Storage;

namespace Trireme.TestKit.Client;

/// <summary>One of several API servers of a test, over a store that the test owns and may tamper with. There are no namespaces at first.</summary>
public sealed class TestApiServer : IAsyncDisposable
{
    private readonly InProcessServer _server;
    private readonly InProcessListener _listener;

    public TestApiServer(IRevisionedStore store, TimeSpan trashRetention = default)
    {
        _server = new InProcessServer(store, TimeProvider.System, new Everything(), new NodesUsage(new StoredObjects(store, TimeProvider.System), TimeProvider.System), trash: trashRetention);
        _listener = new InProcessListener(http => Around(http, _server.HandleAsync));
        Options = new ApiClientOptions { Servers = [new Uri("https://localhost")], Connections = _listener.Connect };
    }

    /// <summary>What leads a client here.</summary>
    public ApiClientOptions Options { get; }

    /// <summary>Gets each request, and the server to pass it on to.</summary>
    public Func<HttpContext, RequestDelegate, Task> Around { get; set; } = static (http, server) => server(http);

    /// <summary>Answers a request that came through the test's own listener.</summary>
    public Task HandleAsync(HttpContext http) => Around(http, _server.HandleAsync);

    /// <summary>Breaks the requests that are under way, as when a cable is cut.</summary>
    public void Cut() => _server.End(orderly: false);

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _listener.Dispose();
    }

    private sealed class Everything : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) => new(AuthorizationDecision.Allow);

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
