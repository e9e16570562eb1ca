using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Ingress.Tests;

/// <summary>Backends that come, go and die.</summary>
public class EndpointTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private const string Rule = "- backendRefs: [{name: a, port: 80}]";

    [Fact]
    public async Task No_request_is_lost_while_one_backend_takes_the_place_of_another()
    {
        var ns = await rig.NewNamespaceAsync();
        var old = await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, Rule);
        var held = visitor.AskAsync("/?hold");
        await Eventually.HoldsAsync(() => !old.Seen.IsEmpty, "the request is there");

        // While there is no other, one that terminates serves on; one that is not ready never does.
        var next = rig.Own(await Echo.StartAsync("next"));
        await rig.EndpointAsync(ns, "a", "a", old.Port, "ready: false, serving: true, terminating: true");
        await rig.EndpointAsync(ns, "a", "next", next.Port, "ready: false, serving: false");
        Assert.Equal("a", await visitor.WhoAsync("POST /"));
        await rig.EndpointAsync(ns, "a", "next", next.Port);
        await Eventually.HoldsAsync(async () => await visitor.WhoAsync("POST /") is var who && (who is "a" or "next" ? who == "next" : throw new InvalidOperationException(who)),
            "the next one serves");
        Assert.Equal(["next", "next"], [await visitor.WhoAsync("/"), await visitor.WhoAsync("/")]);

        await rig.DeleteAsync("EndpointSlice", ns, "a");
        await rig.DeleteAsync("EndpointSlice", ns, "next");
        await Rig.BecomesAsync("503", () => visitor.AskAsync("/"));
        old.Release.SetResult();
        Assert.Equal("a /?hold", await held);
    }

    [Fact]
    public async Task What_could_not_be_connected_goes_to_another_with_its_body()
    {
        var ns = await rig.NewNamespaceAsync();
        var echo = await rig.ServiceAsync(ns, "a");
        await rig.EndpointAsync(ns, "a", "closed", FreePort.Next());
        var visitor = await rig.RouteAsync(ns, Rule);

        var body = new string('x', 200_000);
        for (var i = 0; i < 4; i++)
        {
            using var answer = await visitor.SendAsync("POST /", body);
            Assert.Equal($"a / {body}", await answer.Content.ReadAsStringAsync(Rig.Token));
        }

        Assert.Equal(4, echo.Seen.Count);
    }

    [Fact]
    public async Task A_backend_whose_machine_loses_power_is_left_and_taken_again_when_it_is_back()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        using var machine = new Machine();
        await rig.EndpointAsync(ns, "a", "machine", machine.Port);
        var visitor = await rig.RouteAsync(ns, Rule);
        await Rig.BecomesAsync("machine", () => visitor.AskAsync("/"));

        // One of these goes into the connection that stands, and the kernel by itself would wait a quarter of an hour for it.
        machine.SetPower(false);
        Assert.Equal(["a", "a"], [await visitor.WhoAsync("/"), await visitor.WhoAsync("/")]);
        for (var i = 0; i < 4; i++)
        {
            Assert.Equal("a", await visitor.WhoAsync("POST /"));
        }

        machine.SetPower(true);
        await Rig.BecomesAsync("machine", () => visitor.AskAsync("/"));
    }

    /// <summary>A backend whose sockets can be made deaf, so that not even the kernel answers for them.</summary>
    private sealed class Machine : IDisposable
    {
        private const int SocketLevel = 1;
        private const int AttachFilter = 26;

        private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        private readonly ConcurrentBag<Socket> _sockets = [];

        public Machine()
        {
            _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            _listener.Listen();
            _sockets.Add(_listener);
            _ = AcceptAsync();
        }

        public int Port => ((IPEndPoint)_listener.LocalEndPoint!).Port;

        public void SetPower(bool on)
        {
            // One instruction of BPF: return so many bytes of the packet.
            var program = GC.AllocateArray<long>(1, pinned: true);
            program[0] = 6 | (on ? (long)int.MaxValue << 32 : 0);
            long[] filter = [1, Marshal.UnsafeAddrOfPinnedArrayElement(program, 0)];
            foreach (var socket in _sockets)
            {
                socket.SetRawSocketOption(SocketLevel, AttachFilter, MemoryMarshal.AsBytes(filter.AsSpan()));
            }

            GC.KeepAlive(program);
        }

        public void Dispose() => _sockets.ToList().ForEach(s => s.Dispose());

        private static async Task AnswerAsync(Socket socket)
        {
            using var reader = new StreamReader(new NetworkStream(socket));
            while (await reader.ReadLineAsync() is { } line)
            {
                await socket.SendAsync(line.Length == 0 ? "HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\nmachine"u8.ToArray() : []);
            }
        }

        private async Task AcceptAsync()
        {
            while (true)
            {
                var socket = await _listener.AcceptAsync();
                _sockets.Add(socket);
                _ = AnswerAsync(socket);
            }
        }
    }
}
