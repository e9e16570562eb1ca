using System.Net;
using System.Net.Sockets;

namespace Trireme.EndToEnd.Traffic;

/// <summary>A user of a service: asks it again and again, a new connection each time, and remembers the longest silence.</summary>
internal sealed class ServiceProbe : IAsyncDisposable
{
    // Who is kubernetes.default.svc.cluster.local? An A question with the id 7 that wishes recursion.
    private static readonly byte[] s_question =
        [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, .. "\u000akubernetes\u0007default\u0003svc\u0007cluster\u0005local\0"u8, 0, 1, 0, 1];

    private readonly HttpClient _client =
        new(new SocketsHttpHandler { PooledConnectionLifetime = TimeSpan.Zero, UseProxy = false, ConnectTimeout = TimeSpan.FromSeconds(1) }) { Timeout = TimeSpan.FromSeconds(2) };
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<Task> _ask;
    private readonly Task _loop;
    private readonly Gaps _gaps = new();

    /// <summary>Asks the web service of Manifests/web.yaml.</summary>
    public ServiceProbe(Uri url)
    {
        _ask = async () => Assert.StartsWith("Hello", await _client.GetStringAsync(url, _stop.Token), StringComparison.Ordinal);
        _loop = Task.Run(RunAsync);
    }

    /// <summary>Asks cluster DNS for a name of the cluster.</summary>
    public ServiceProbe(IPEndPoint dns)
    {
        _ask = () => ResolveAsync(dns);
        _loop = Task.Run(RunAsync);
    }

    /// <summary>Longest time between two answers since the last call; starts the next measurement.</summary>
    public TimeSpan TakeLongestGap() => _gaps.Take();

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _client.Dispose();
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await _ask();
                _gaps.Succeeded();
            }
            catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
            {
                // Counted by the gap until the next answer.
            }

            await Task.Delay(20, CancellationToken.None);
        }
    }
    private async Task ResolveAsync(IPEndPoint dns)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        timeout.CancelAfter(TimeSpan.FromSeconds(1));
        using var socket = new UdpClient(dns.AddressFamily);
        await socket.Client.ConnectAsync(dns, timeout.Token);
        await socket.SendAsync(s_question, timeout.Token);
        var answer = (await socket.ReceiveAsync(timeout.Token)).Buffer;

        // The id again, no error, one address.
        Assert.Equal((7, 0, 1), (answer[1], answer[3] & 15, answer[7]));
    }
}
