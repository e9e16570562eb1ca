using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Json;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Pipeline;

public sealed class LingeringCloseTests
{
    private const byte Data = 0, Headers = 1, Settings = 4, GoAway = 7, WindowUpdate = 8;
    private const byte EndStream = 1, EndHeaders = 4;

    [Fact]
    public async Task The_answer_that_comes_with_a_GOAWAY_reaches_a_slow_client_whole()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        File.WriteAllText(harness.PathOf("tokens"), "root-token,root,1,system:masters\n");
        var host = await harness.StartAsync(store, o => o with { GoawayChance = 1 });
        using var deadline = Eventually.Deadline();
        using var admin = harness.Admin(host);
        var big = new { metadata = new { name = "big" }, data = new { x = new string('x', 900_000) } };
        Assert.Equal(HttpStatusCode.Created, (await admin.PostAsJsonAsync("/api/v1/namespaces/default/configmaps", big, deadline.Token)).StatusCode);

        // So little room that most of the answer is still with the server's kernel when the server is done with it.
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 16 << 10, NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, host.Port, deadline.Token);
        await using var tls = new SslStream(new NetworkStream(socket));
        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions { ApplicationProtocols = [SslApplicationProtocol.Http2], RemoteCertificateValidationCallback = (_, certificate, _, _) => host.LastServing(certificate) },
            deadline.Token);
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
            .. Frame(Settings, 0, 0, [0, 4, .. Number(4 << 20)]), // the window of each stream
            .. Frame(WindowUpdate, 0, 0, Number(4 << 20)),
            .. Frame(Headers, EndStream | EndHeaders, 1, Fields(
                (":method", "GET"), (":scheme", "https"), (":authority", "here"), (":path", "/api/v1/namespaces/default/configmaps/big"), ("authorization", "Bearer root-token"))),
        ];
        await tls.WriteAsync(request, deadline.Token);

        var (head, received, sentAway) = (new byte[9], 0, false);
        while (await tls.ReadAtLeastAsync(head, head.Length, throwOnEndOfStream: false, deadline.Token) > 0)
        {
            var payload = new byte[BinaryPrimitives.ReadInt32BigEndian(head) >> 8];
            await tls.ReadExactlyAsync(payload, deadline.Token);
            sentAway |= head[3] == GoAway;
            if (head[3] == Data && payload.Length > 0)
            {
                received += payload.Length;
                await tls.WriteAsync(Frame(WindowUpdate, 0, 0, Number(payload.Length)), deadline.Token);
            }
        }

        Assert.True(sentAway);
        Assert.InRange(received, 900_000, 901_000);
    }

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload) => [.. Number(payload.Length)[1..], type, flags, .. Number(stream), .. payload];

    private static byte[] Number(int value) => [(byte)(value >> 24), (byte)(value >> 16), (byte)(value >> 8), (byte)value];

    // Literals without indexing (RFC 7541, section 6.2.2).
    private static byte[] Fields(params (string Name, string Value)[] fields) =>
        [.. fields.SelectMany(f => (byte[])[0, (byte)f.Name.Length, .. Encoding.ASCII.GetBytes(f.Name), (byte)f.Value.Length, .. Encoding.ASCII.GetBytes(f.Value)])];
}
