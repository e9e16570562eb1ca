using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Reachability;
using Trireme.Ingress.Backends;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Healthy backends that do not accept a connection or read a body at once.</summary>
public sealed class BusyBackendTests
{
    [Fact]
    public async Task Probes_do_not_fill_the_accept_queue_during_a_long_request()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start(100);
        var (time, address) = (new FakeTimeProvider(), (IPEndPoint)listener.LocalEndpoint);
        var target = new Target(address, address, new VerdictFile("/nonexistent", time), time);
        target.Begin();

        var probes = 0;
        for (var round = 0; round < 8 * 20; round++)
        {
            time.Advance(TimeSpan.FromMilliseconds(125));
            if (target.IsProbeDue)
            {
                await target.ProbeAsync(Rig.Token);
                probes++;
            }
        }

        // The queue of Python's HTTPServer has room for five.
        Assert.InRange(probes, 1, 4);
    }

    [Fact]
    public async Task A_request_waits_for_room_in_the_accept_queue()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start(0);
        var address = (IPEndPoint)listener.LocalEndpoint;
        using var earlier = new TcpClient();
        await earlier.ConnectAsync(address, Rig.Token);
        await using var proxy = await ScriptedProxy.StartAsync("", busyBackend: address);

        var answer = proxy.Visitor.AskAsync("POST /");

        // A refused connection gets four attempts.
        await Eventually.HoldsAsync(() => proxy.Connects > 4 || answer.IsCompleted, "the ingress keeps trying");
        Assert.False(answer.IsCompleted);
        earlier.Close();
        while (true)
        {
            using var connection = await listener.AcceptSocketAsync(Rig.Token);
            if (await connection.ReceiveAsync(new byte[4096], Rig.Token) > 0)
            {
                await connection.SendAsync("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ndone"u8.ToArray(), Rig.Token);
                Assert.Equal("done", await answer);
                return;
            }
        }
    }

    // https://github.com/dotnet/yarp/issues/2731
    [Theory]
    [InlineData("HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n|close", false, 413)]
    [InlineData("HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n|close", true, 413)]
    [InlineData("close", true, 502)]
    public async Task The_client_gets_the_refusal_of_an_unread_upload(string script, bool isReused, int status)
    {
        await using var proxy = await ScriptedProxy.StartAsync(script);
        if (isReused)
        {
            Assert.Equal("/echo", await proxy.Visitor.AskAsync("/echo"));
        }

        using var response = await proxy.Visitor.SendAsync("POST /upload", new string('x', 20 << 20));

        Assert.Equal(status, (int)response.StatusCode);
    }
}
