using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Json;
using System.Security.Cryptography.X509Certificates;

namespace Trireme.EndToEnd.Traffic;

/// <summary>A client of <c>examples/shop</c> that buys all the time, one order after the other and none twice, and remembers which were confirmed.</summary>
internal sealed class Buyer : IAsyncDisposable
{
    public const string Host = "shop.example.org";

    private readonly HttpClient _http;
    private readonly ConcurrentQueue<(int Order, long At)> _confirmed = new();
    private readonly ConcurrentQueue<string> _failures = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _buying;
    private int _measured;

    /// <param name="gateway">The Gateway's address.</param>
    /// <param name="certificate">The only one that it trusts.</param>
    public Buyer(IPEndPoint gateway, X509Certificate2 certificate)
    {
        // It pings: a machine that dies while it owes an answer says nothing.
        var handler = new SocketsHttpHandler { UseProxy = false, KeepAlivePingDelay = TimeSpan.FromSeconds(1), KeepAlivePingTimeout = TimeSpan.FromSeconds(15) };
        handler.SslOptions.CertificateChainPolicy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, CustomTrustStore = { certificate }, RevocationMode = X509RevocationMode.NoCheck };
        _http = new HttpClient(handler) { BaseAddress = new Uri($"https://{gateway}/"), DefaultRequestVersion = HttpVersion.Version20, DefaultRequestHeaders = { Host = Host } };
        _buying = BuyAsync();
    }

    /// <summary>Waits for so many more orders.</summary>
    /// <returns>Since the last call: the longest time without one, and why others failed.</returns>
    public async Task<(TimeSpan Gap, IReadOnlyList<string> Failures)> AwaitOrdersAsync(int more)
    {
        var wanted = _confirmed.Count + more;
        await LabFixture.EventuallyAsync("orders are confirmed", TimeSpan.FromMinutes(3), () => Task.FromResult((_confirmed.Count >= wanted, _failures.LastOrDefault() ?? "no answer")));
        var times = _confirmed.Skip(_measured).Select(c => c.At).ToList();
        _measured += times.Count - 1;
        var failures = new List<string>();
        while (_failures.TryDequeue(out var failure))
        {
            failures.Add(failure);
        }

        return (times.Zip(times.Skip(1), TimeProvider.System.GetElapsedTime).Max(), failures);
    }

    /// <summary>Fails unless the shop has every order that it confirmed.</summary>
    /// <returns>How many they are.</returns>
    public async Task<int> VerifyAsync()
    {
        var confirmed = _confirmed.Select(c => c.Order).ToList();
        Assert.NotEmpty(confirmed);
        var lost = confirmed.Except((await _http.GetFromJsonAsync<int[]>("orders"))!).ToList();
        Assert.True(lost.Count == 0, $"confirmed orders are lost: {string.Join(", ", lost)}");
        return confirmed.Count;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _buying;
        _http.Dispose();
        _stop.Dispose();
    }

    private async Task BuyAsync()
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var order = 0; !_stop.IsCancellationRequested && await pace.WaitForNextTickAsync(); order++)
        {
            try
            {
                using var answer = (await _http.PutAsync($"orders/{order}", null, _stop.Token)).EnsureSuccessStatusCode();
                _confirmed.Enqueue((order, TimeProvider.System.GetTimestamp()));
            }
            catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
            {
                _failures.Enqueue(e.GetBaseException().Message);

                // As a person would.
                await Task.Delay(TimeSpan.FromSeconds(1), _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
