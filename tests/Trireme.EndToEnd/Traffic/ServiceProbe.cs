using System.Net;
using System.Net.Sockets;

namespace Trireme.EndToEnd.Traffic;

/// <summary>A user of a service: asks it again and again, a new connection each time, and remembers the longest silence.</summary>
internal sealed class ServiceProbe : IAsyncDisposable
{
    private readonly HttpClient _client =
        new(new SocketsHttpHandler { PooledConnectionLifetime = TimeSpan.Zero, UseProxy = false, ConnectTimeout = TimeSpan.FromSeconds(1) }) { Timeout = TimeSpan.FromSeconds(2) };
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<Task> _ask;
    private readonly Task _loop;
    private readonly Gaps _gaps;

    /// <summary>Asks the web service of Manifests/web.yaml.</summary>
    public ServiceProbe(Uri url, TimeProvider? time = null)
    {
        _gaps = new Gaps(time ?? TimeProvider.System);
        _ask = async () => Assert.StartsWith("Hello", await _client.GetStringAsync(url, _stop.Token), StringComparison.Ordinal);
        _loop = Task.Run(RunAsync);
    }

    /// <summary>Asks cluster DNS for a name of the cluster.</summary>
    public ServiceProbe(IPEndPoint dns)
    {
        _gaps = new Gaps(TimeProvider.System);
        _ask = () => ResolveAsync(dns);
        _loop = Task.Run(RunAsync);
    }

    /// <summary>Waits until the service answers. The time before that does not count.</summary>
    public Task BeginAsync() => CheckAsync(LabFaults.Deadline);

    /// <summary>Fails after a wrong answer, or a silence as long as the bound; starts the next measurement.</summary>
    /// <returns>The longest time between two answers since the last call.</returns>
    public Task<TimeSpan> CheckAsync(TimeSpan bound) => _gaps.CheckAsync("requests to the service", bound, _loop);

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
            catch (Exception e) when (e is HttpRequestException or IOException or SocketException or OperationCanceledException)
            {
                // Counted by the gap until the next answer.
            }

            await Task.Delay(20, CancellationToken.None);
        }
    }

    private static async Task ResolveAsync(IPEndPoint dns)
    {
        using var socket = DnsLookup.CreateSocket();
        await DnsLookup.CheckAsync(socket, dns, TimeSpan.FromSeconds(1));
    }
}
