using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Requests;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.Bench;

/// <summary>An API server's resources over a store, without network and client: what is left is the read path itself.</summary>
internal sealed class RegistryBench : IAsyncDisposable
{
    private static readonly UserInfo s_user = new("bench", UserInfo.SystemMasters);
    private readonly CancellationTokenSource _stop = new();
    private readonly IRevisionedStore _store;
    private readonly ResourceRegistry _registry;
    private readonly Task _running;
    private readonly NodeGraph _graph;

    /// <param name="store">Is disposed with this; null for one in memory.</param>
    public RegistryBench(IRevisionedStore? store = null)
    {
        _store = store ?? new InMemoryStore();
        _registry = new ResourceRegistry(new ResourceRegistryOptions(), _store, TimeProvider.System, NullLoggerFactory.Instance);
        _graph = new NodeGraph(_registry, NullLogger<NodeGraph>.Instance); // follows the pods in every server
        _running = _registry.RunAsync(_stop.Token);
    }

    /// <summary>Writes pods of 6 KB to the store, a hundred in a transaction.</summary>
    public async Task PutPodsAsync(int from, int count)
    {
        for (var i = from; i < from + count; i += 100)
        {
            await _store.CommitAsync(new Transaction([], [.. Enumerable.Range(i, Math.Min(100, from + count - i)).Select(n => Operation.Put($"/registry/pods/default/pod-{n:D6}", Pod(n)))]));
        }
    }

    public async Task WaitUntilCurrentAsync() => await _registry.WaitUntilCurrentAsync("", "pods", CancellationToken.None);

    /// <summary>One GET whose answer goes into <paramref name="body"/>.</summary>
    public Task GetAsync(string query, Stream body, CancellationToken aborted = default) => SendAsync("GET", "/api/v1/pods", query, null, "", body, aborted);

    /// <summary>Throws what the server refuses.</summary>
    public Task SendAsync(string method, string path, string query, string? type, string content, Stream body, CancellationToken aborted = default)
    {
        var http = new DefaultHttpContext { RequestAborted = aborted };
        (http.Request.Method, http.Request.Path, http.Request.QueryString) = (method, path, new QueryString(query));
        (http.Request.ContentType, http.Request.Body) = (type, new MemoryStream(Encoding.UTF8.GetBytes(content)));
        http.Features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(body));
        var info = RequestInfoFactory.Create(http);
        http.Features.Set(new RequestContext { Info = info, User = s_user, Authorizer = new UnionAuthorizer([]), Draining = aborted, AuditId = "" });
        return _registry.HandleAsync(http, info, s_user);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _graph.Dispose();
        await _store.DisposeAsync();
        _stop.Dispose();
    }

    private static byte[] Pod(int number) => Encoding.UTF8.GetBytes(
        $"{{\"kind\":\"Pod\",\"apiVersion\":\"v1\",\"metadata\":{{\"name\":\"pod-{number:D6}\",\"namespace\":\"default\",\"labels\":{{\"app\":\"web\"}}}},"
        + $"\"spec\":{{\"nodeName\":\"node-{number % 100}\"}},\"status\":{{\"phase\":\"Running\",\"message\":\"{new string('x', 5900)}\"}}}}");
}
