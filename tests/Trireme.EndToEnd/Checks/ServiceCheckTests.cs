using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Http;
using Trireme.EndToEnd.Traffic;
using Trireme.TestKit;

namespace Trireme.EndToEnd.Checks;

/// <summary>The clients of Services, DNS and the shop, against servers that stop or give wrong answers.</summary>
[Collection<WithoutMachines>]
public class ServiceCheckTests
{
    private volatile string _greeting = "Hello";

    [Fact]
    public async Task An_outage_that_is_still_short_at_the_end_of_a_test_is_followed_to_its_bound()
    {
        var time = new HaltingTime();
        await using var server = await LoopbackServer.StartAsync(Drop);
        await using var probe = new ServiceProbe(server.Url, time);

        var check = probe.CheckAsync(LabFaults.GapBound);
        time.Halt(LabFaults.GapBound);

        await Violation.IsFoundAsync("no success for", () => check);

        static Task Drop(HttpContext http)
        {
            http.Abort();
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task An_answer_from_the_wrong_backend_is_found()
    {
        await using var server = await LoopbackServer.StartAsync(http => http.Response.WriteAsync(_greeting));
        await using var probe = new ServiceProbe(server.Url);
        await probe.BeginAsync();
        await probe.CheckAsync(LabFaults.GapBound);

        _greeting = "Another backend";

        await Violation.IsFoundAsync(_greeting, () => probe.CheckAsync(LabFaults.GapBound));
    }

    [Theory]
    [InlineData(2, "10.96.0.1")]
    [InlineData(0, "10.96.0.2")]
    public async Task A_DNS_error_or_a_wrong_address_is_found(byte errorCode, string address)
    {
        await LookUpAsync(0, "10.96.0.1");

        await Violation.IsFoundAsync("wrong DNS answer", () => LookUpAsync(errorCode, address));
    }

    [Fact]
    public async Task A_dropped_lookup_is_found()
    {
        using var server = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        using var socket = DnsLookup.CreateSocket();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            DnsLookup.CheckAsync(socket, (IPEndPoint)server.Client.LocalEndPoint!, TimeSpan.FromMilliseconds(100))
        );
    }

    [Fact]
    public async Task A_confirmed_order_that_the_shop_forgets_is_found()
    {
        ConcurrentQueue<string> orders = [];
        using var certificate = Gateways.Certificate(Buyer.Host);
        await using var shop = await LoopbackServer.StartAsync(ServeAsync, certificate);
        await using var buyer = new Buyer(new IPEndPoint(IPAddress.Loopback, shop.Url.Port), certificate);
        await buyer.AwaitOrdersAsync(3);
        await buyer.VerifyAsync();

        Assert.True(orders.TryDequeue(out var forgotten));

        await Violation.IsFoundAsync($"confirmed orders are lost: {forgotten}", buyer.VerifyAsync);

        Task ServeAsync(HttpContext http)
        {
            if (HttpMethods.IsPut(http.Request.Method))
            {
                orders.Enqueue(Path.GetFileName(http.Request.Path.Value!));
            }

            return http.Response.WriteAsync($"[{string.Join(',', orders)}]");
        }
    }

    private static async Task LookUpAsync(byte errorCode, string address)
    {
        using var deadline = Eventually.Deadline();
        using var server = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        using var socket = DnsLookup.CreateSocket();
        var lookup = DnsLookup.CheckAsync(socket, (IPEndPoint)server.Client.LocalEndPoint!, Eventually.Limit);

        var query = await server.ReceiveAsync(deadline.Token);
        byte[] header = [.. query.Buffer[..2], 0x81, errorCode, 0, 1, 0, 1, 0, 0, 0, 0];
        byte[] record = [0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, .. IPAddress.Parse(address).GetAddressBytes()];
        byte[] answer = [.. header, .. query.Buffer[header.Length..], .. record];
        await server.SendAsync(answer, query.RemoteEndPoint, deadline.Token);
        await lookup;
    }
}
