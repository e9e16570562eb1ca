using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Trireme.Client;
using Trireme.Component.Metrics;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Scheduling;

namespace Trireme.Ingress.Tests;

public sealed class PollingThreadTests
{
    /// <summary>All tests of this project run with the threads of the real process.</summary>
    [ModuleInitializer]
    internal static void Initialize() => PollingThreads.RunCompletionsInline();

    [Fact]
    public async Task A_socket_read_continues_on_the_polling_thread() =>
        Assert.False(await EndsOnPoolAsync(stream => stream.ReadExactlyAsync(new byte[1]).AsTask()));

    [Fact]
    public async Task A_read_for_a_TLS_client_continues_on_the_pool() =>
        Assert.True(
            await EndsOnPoolAsync(stream => new ThreadPoolStream(stream).ReadAsync(new byte[1].AsMemory()).AsTask())
        );

    [Theory]
    [InlineData(false, 1, 1, false)]
    [InlineData(true, 1, 1, true)]
    [InlineData(false, 100, 1, true)]
    [InlineData(false, 1, 300_000, true)]
    public async Task Handshakes_and_long_transfers_move_to_the_pool(bool handshake, int reads, int bytes, bool moves)
    {
        Assert.Equal(moves, await EndsOnPoolAsync(TransferAsync));

        async Task TransferAsync(Stream stream)
        {
            var pipes = new Pipes(PipeReader.Create(stream), PipeWriter.Create(Stream.Null));
            var transport = new FairTransport(pipes) { IsHandshaking = handshake };
            for (var i = 0; i < reads; i++)
            {
                transport.Input.AdvanceTo((await transport.Input.ReadAsync(Rig.Token)).Buffer.Start);
            }

            await transport.Output.WriteAsync(new byte[bytes], Rig.Token);
        }
    }

    [Theory]
    [InlineData("plain.test", false)]
    [InlineData("header.test", true)]
    [InlineData("plain.paths.test", true)]
    public void Only_hosts_that_can_meet_a_pattern_need_the_pool(string host, bool expected)
    {
        var rule = Rule.Closed(new RouteMeter(new MetricsRegistry(), "r"));
        var (plain, pattern) = (RouteMatch.OfPrefix(rule, new RequestPath("/", "/")), new Regex(host));
        var hosts = new HostTable<RouteMatch[]>();
        hosts.Add("plain.test", [plain]);
        hosts.Add("header.test", [plain, plain with { Headers = [new TextMatch("a", "", pattern)] }]);
        hosts.Add("plain.paths.test", [plain]);
        hosts.Add("*.paths.test", [plain with { Pattern = pattern }]);
        var door = new Door(new NamespacedName("n", "s"), 80, isTls: false);
        door.Listeners.Add("", hosts);

        Assert.Equal(expected, door.HasPatternsFor(host));
    }

    // The byte is sent after the read has begun, so that a polling thread completes it.
    private static async Task<bool> EndsOnPoolAsync(Func<Stream, Task> read)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Rig.Token);
        using var server = await listener.AcceptSocketAsync(Rig.Token);
        var observing = ObserveAsync();
        await server.SendAsync(new byte[1], Rig.Token);
        return await observing;

        async Task<bool> ObserveAsync()
        {
            await read(client.GetStream());
            return Thread.CurrentThread.IsThreadPoolThread;
        }
    }

    private sealed record Pipes(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
