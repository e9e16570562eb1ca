using System.Collections.Concurrent;
using System.Net;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Observers;

namespace Trireme.Chaos.Matrix;

/// <summary>The requests by which a cell is judged. Each has its own connection, and none is repeated.</summary>
internal sealed class ShopClients(string host, TimeProvider time)
{
    public const string Ingress = "ingress";
    public const string Service = "service";
    public const string Dns = "dns";
    public const string Database = "database";
    public const string Files = "files";
    public const double TimeoutSeconds = 3;

    private readonly ConcurrentQueue<(string Store, string Order)> _acknowledged = [];
    private int _lastOrder;

    public static IReadOnlyList<string> Usual { get; } = [Ingress, Service, Dns, Database];

    public IPEndPoint? IngressAddress { get; set; }

    /// <summary>By the name of the Service.</summary>
    public Dictionary<string, int> NodePorts { get; } = [];

    public int AcknowledgedWrites => _acknowledged.Count;

    /// <summary>A client that uses the node ports of these nodes in turn.</summary>
    public Prober Create(string client, IReadOnlyList<IPAddress> nodes, RunClock clock)
    {
        var turn = 0;
        return new(new(client, null, []), AskAsync, clock)
        {
            Period = TimeSpan.FromMilliseconds(client is Ingress or Service ? 125 : 250),
            Timeout = TimeSpan.FromSeconds(TimeoutSeconds),
        };

        async Task<bool> AskAsync(CancellationToken stop)
        {
            var node = nodes[Interlocked.Increment(ref turn) % nodes.Count];
            var front = new IPEndPoint(node, NodePorts[ShopObjects.Front]);
            var request = client switch
            {
                Ingress => SendAsync(HttpMethod.Get, IngressAddress!, "/", stop),
                Service => SendAsync(HttpMethod.Get, front, "/", stop),
                Dns => SendAsync(HttpMethod.Get, front, "/lookup", stop),
                _ => OrderAsync(client, node, stop),
            };
            await request;
            return true;
        }
    }

    /// <summary>The acknowledged writes of the whole run that are not stored.</summary>
    public async Task<List<string>> FindLostAsync(IPAddress node, CancellationToken stop)
    {
        List<string> lost = [];
        foreach (var store in _acknowledged.ToLookup(write => write.Store, write => write.Order))
        {
            var stored = await SendAsync(HttpMethod.Get, new(node, NodePorts[store.Key]), "/orders", stop);
            lost.AddRange(store.Except(stored.Split('\n')));
        }

        return lost;
    }

    /// <summary>Returns the whole body of a successful response, or throws.</summary>
    public async Task<string> SendAsync(HttpMethod method, IPEndPoint server, string path, CancellationToken stop)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(TimeoutSeconds), time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, stop);
        using var request = new HttpRequestMessage(method, $"http://{server}{path}");
        request.Headers.Host = host;

        // A shared pool would hand a waiting request the next one's connection, and so hide a lost SYN.
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false });
        using var response = await http.SendAsync(request, either.Token);
        return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(either.Token);
    }

    private async Task OrderAsync(string store, IPAddress node, CancellationToken stop)
    {
        var order = $"{Interlocked.Increment(ref _lastOrder):D8}";
        await SendAsync(HttpMethod.Put, new(node, NodePorts[store]), $"/orders/{order}", stop);
        _acknowledged.Enqueue((store, order));
    }
}
