using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Client.Configuration;
using Trireme.Client.Transport;
using Trireme.TestKit;

namespace Trireme.Client.Tests.Transport;

public sealed class ConnectionPoolTests
{
    [Theory]
    [InlineData(60, 10, "https://127.0.0.1:7443")]
    [InlineData(5, 3, "https://127.0.0.1:6443")]
    [InlineData(5, 3, "https://192.0.2.1:7443")]
    [InlineData(5, 1, "https://127.0.0.1:7443", "https://192.0.2.1:6443")]
    public void Only_the_local_balancer_may_be_silent_for_long(int silence, int connect, params string[] servers)
    {
        var options = new ApiClientOptions { Servers = [.. servers.Select(s => new Uri(s))] };
        var (delay, timeout) = ConnectionPool.PingsOf(options);

        Assert.Equal(silence, (delay + timeout).TotalSeconds);
        Assert.Equal(connect, ConnectionPool.ConnectTimeoutOf(options).TotalSeconds);
    }

    [Fact]
    public async Task A_request_that_took_its_connections_just_before_they_were_replaced_can_still_be_sent_on_them()
    {
        var pki = new TestPki();
        await using var server = await TestServer.StartAsync(http => http.Response.WriteAsync("ok"), pki);
        using var directory = new TempDirectory();
        var (certificate, key) = pki.Issue("alice");
        File.WriteAllText(directory["c.crt"], certificate);
        File.WriteAllText(directory["c.key"], key);
        var time = new FakeTimeProvider();
        var options = pki.Options(server.Url, "-") with { ClientCertificate = PemSource.FromFile(directory["c.crt"]), ClientKey = PemSource.FromFile(directory["c.key"]) };
        using var pool = new ConnectionPool(options, time, NullLogger.Instance);
        var (taken, _) = pool.Get();

        File.SetLastWriteTimeUtc(directory["c.crt"], DateTime.UtcNow.AddMinutes(1));
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.NotSame(taken, pool.Get().Invoker);
        await SendAsync();

        time.Advance(TimeSpan.FromMinutes(1));
        await Eventually.HoldsAsync(
            async () =>
            {
                try
                {
                    await SendAsync();
                    return false;
                }
                catch (ObjectDisposedException)
                {
                    return true;
                }
            },
            "they are closed in the end");

        async Task SendAsync()
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, server.Url);
            using var response = await taken.SendAsync(request, TestContext.Current.CancellationToken);
            Assert.True(response.IsSuccessStatusCode);
        }
    }
}
