using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Client.Configuration;
using Trireme.Client.Transport;
using Trireme.TestKit;

namespace Trireme.Client.Tests.Transport;

public sealed class ConnectionReuseTests
{
    [Fact]
    public void Silent_connections_are_replaced_at_once_and_then_rarely()
    {
        var time = new FakeTimeProvider();
        var options = new ApiClientOptions { Servers = [new Uri("https://127.0.0.1:1")] };
        using var pool = new ConnectionPool(options, time, NullLogger.Instance);

        Assert.Equal(3, Replacements());
        time.Advance(TimeSpan.FromSeconds(11));
        Assert.Equal(1, Replacements());

        int Replacements() => Enumerable.Range(0, 20).Count(_ => IsReplaced(pool.Get().Invoker));

        bool IsReplaced(HttpMessageInvoker silent)
        {
            pool.Replace(silent);
            return pool.Get().Invoker != silent;
        }
    }

    [Fact]
    public async Task Shared_clients_use_one_connection_and_leave_it_open()
    {
        await using var server = await TestServer.StartAsync(http => http.Response.WriteAsync(http.Connection.Id));
        var options = new ApiClientOptions { Servers = [server.Url], ConnectTimeout = Eventually.Limit };
        using var owner = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, "test");

        Assert.Equal(await ConnectionAsync(), await ConnectionAsync());

        async Task<string> ConnectionAsync()
        {
            using var client = owner.Share();
            using var response = await client.SendAsync(HttpMethod.Get, "/", null, null, CancellationToken.None);
            return await response.Content.ReadAsStringAsync();
        }
    }
}
