using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Balancers;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Kernel;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class OfferWatchTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Routes_outlast_a_restart_of_the_proxy_and_not_a_proxy_that_stays_away()
    {
        using var machine = new NetworkNamespace();
        var answers = false;
        var watch = new OfferWatch(_ => Task.FromResult(answers), NullLogger.Instance);
        Offer();

        Assert.Equal(2, await OfferedAfterAsync(OfferWatch.Misses - 1, answered: false));
        Assert.Equal(2, await OfferedAfterAsync(1, answered: true));
        Assert.Equal(2, await OfferedAfterAsync(OfferWatch.Misses - 1, answered: false));
        Assert.Equal(0, await OfferedAfterAsync(1, answered: false));

        Offer(); // by one that has died before the next question
        Assert.Equal(0, await OfferedAfterAsync(OfferWatch.Misses, answered: false));

        void Offer() => Array.ForEach(["192.0.2.10", "2001:db8::10"], address => machine.Ip($"route add unreachable {address} table {LoadBalancers.RouteTable}"));

        async Task<int> OfferedAfterAsync(int questions, bool answered)
        {
            answers = answered;
            for (var i = 0; i < questions; i++)
            {
                await machine.RunWithinAsync(() => watch.LookAsync(Token));
            }

            return machine.Inside("ip", "route show table all").Succeeded().AsSpan().Count("table " + LoadBalancers.RouteTable);
        }
    }

    [Theory]
    [InlineData("192.0.2.10")]
    [InlineData("2001:db8::10")]
    public async Task A_table_is_empty_whatever_the_other_tables_hold(string address)
    {
        using var machine = new NetworkNamespace();
        using var table = new RoutingTable(8484);
        machine.Ip($"route add unreachable {address} table 8485");

        // The socket stays in the namespace in which it was opened.
        await machine.RunWithinAsync(() => Task.FromResult(table.IsEmpty()));
        Assert.True(table.IsEmpty());

        machine.Ip($"route add unreachable {address} table 8484");
        Assert.False(table.IsEmpty());

        machine.Ip($"route del unreachable {address} table 8484");
        Assert.True(table.IsEmpty());
    }

    [Fact]
    public async Task A_proxy_that_hangs_does_not_answer_although_its_port_is_open()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        using var patient = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var hasty = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromMilliseconds(100) };

        var asked = OfferWatch.AnswersAsync(patient, port, Token);
        using var accepted = await listener.AcceptSocketAsync(Token);
        await accepted.ReceiveAsync(new byte[1], Token);
        await accepted.SendAsync("HTTP/1.1 503 Not ready\r\nContent-Length: 0\r\n\r\n"u8.ToArray(), Token);

        Assert.True(await asked);
        Assert.False(await OfferWatch.AnswersAsync(hasty, port, Token));
    }
}
