using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Component.Lifetime;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Component.Tests.Lifetime;

public sealed class ListeningTests
{
    [Fact]
    public async Task A_server_that_cannot_accept_pauses_and_answers_when_it_can_again()
    {
        var (port, time) = (FreePort.Next(), new CountedPauses());
        Socket? socket = null;
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, time);
        builder.Services.Configure<SocketTransportOptions>(sockets => sockets.CreateBoundListenSocket = address => socket = SocketTransportOptions.CreateDefaultBoundListenSocket(address));
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port));
        await using var server = builder.Build();
        server.Run(http => http.Response.WriteAsync("ok"));
        await server.ListenAsync(TestContext.Current.CancellationToken);

        // Each accept fails from now on, as without descriptors, of which the other tests of this process cannot be deprived.
        socket!.Shutdown(SocketShutdown.Receive);
        await Eventually.HoldsAsync(() => time.Count >= 3, "it pauses after each failure");

        socket.Listen();
        using var client = new HttpClient();
        Assert.Equal("ok", await client.GetStringAsync($"http://127.0.0.1:{port}/", TestContext.Current.CancellationToken));
    }

    private sealed class CountedPauses : TimeProvider
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Interlocked.Increment(ref _count);
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
