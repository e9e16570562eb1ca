using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Requests;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Requests;

public sealed class HaltedConnectionsTests
{
    [Fact]
    public async Task A_request_cannot_commit_after_a_reset_that_the_server_has_not_read()
    {
        using var deadline = Eventually.Deadline();

        // Kestrel does not read this pair of sockets, as if it were starved.
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var balancer = new Socket(SocketType.Stream, ProtocolType.Tcp) { LingerState = new(true, 0) };
        await balancer.ConnectAsync(listener.LocalEndpoint, deadline.Token);
        using var unread = await listener.AcceptSocketAsync(deadline.Token);

        using var watch = HaltWatch.ByClockAlone(new FakeTimeProvider());
        using var connections = new HaltedConnections(watch);
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen =>
            {
                listen.Use(next =>
                    connection =>
                    {
                        var real = connection.Features.Get<IConnectionSocketFeature>()!.Socket;
                        Assert.Equal(ProtocolType.Tcp, real.ProtocolType);
                        connection.Features.Set<IConnectionSocketFeature>(new SocketFeature(unread));
                        return next(connection);
                    }
                );
                connections.Follow(listen);
            }));
        await using var app = builder.Build();
        var commits = 0;
        app.Run(http =>
        {
            HaltedConnections.ThrowIfFromThePast(http);
            Interlocked.Increment(ref commits);
            return http.Response.WriteAsync("committed", deadline.Token);
        });
        await app.StartAsync(deadline.Token);
        using var client = new HttpClient();
        var address = new Uri(app.Urls.Single());
        Assert.Equal("committed", await client.GetStringAsync(address, deadline.Token));

        balancer.Close();
        await Eventually.HoldsAsync(() => unread.Poll(0, SelectMode.SelectRead), "the reset arrives");

        await Assert.ThrowsAsync<HttpRequestException>(() => client.GetStringAsync(address, deadline.Token));
        Assert.Equal(1, commits);
    }

    private sealed record SocketFeature(Socket Socket) : IConnectionSocketFeature;
}
