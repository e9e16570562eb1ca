using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using k8s;

namespace Trireme.EndToEnd;

/// <summary>Browsers and small clients run commands and read logs over web sockets, with the oldest protocols there are.</summary>
public class WebSocketClientTests(LabFixture lab)
{
    [Fact]
    public async Task The_first_protocols_of_commands_and_logs_are_spoken()
    {
        await lab.KubectlAsync("run", "talker", "--image=localhost/trireme:dev", "--restart=Never", "--command", "--", "/usr/local/bin/trireme", "demo");
        try
        {
            await lab.KubectlAsync("wait", "--for=condition=Ready", "pod/talker", "--timeout=120s");
            await LabFixture.EventuallyAsync("the pod listens", LabFaults.Deadline, async () =>
            {
                var printed = await lab.KubectlAsync("logs", "talker");
                return (printed.Contains("listening", StringComparison.Ordinal), printed);
            });

            // A command that succeeds says nothing on the channel of errors, and one that fails says it in words.
            var done = await ReadAsync("exec", "stdout=1&stderr=1&command=/usr/local/bin/trireme&command=--version", "channel.k8s.io");
            Assert.StartsWith("0.", string.Concat(done.Where(m => m[0] == 1).Select(Text)), StringComparison.Ordinal);
            Assert.DoesNotContain(done, m => m[0] == 3 && m.Length > 1);
            var failed = await ReadAsync("exec", "stdout=1&stderr=1&command=/usr/local/bin/trireme&command=nonsense", "channel.k8s.io");
            Assert.Contains("exit code 2", string.Concat(failed.Where(m => m[0] == 3).Select(Text)), StringComparison.Ordinal);

            // Python says False where others leave it out. With a terminal both streams would be one.
            var split = await ReadAsync("exec", "stdout=True&stderr=True&tty=False&command=/usr/local/bin/trireme&command=nonsense", "v4.base64.channel.k8s.io");
            Assert.Contains(split, m => m[0] == '2');
            Assert.DoesNotContain(split, m => m[0] == '1');

            var page = await ReadAsync("portforward", "ports=8080", "v4.channel.k8s.io", "GET / HTTP/1.0\r\n\r\n");
            Assert.Equal([0x90, 0x1f], page.First(m => m[0] == 0)[1..]);
            Assert.Equal([0x90, 0x1f], page.First(m => m[0] == 1)[1..]);
            Assert.StartsWith("HTTP/1.1 200", string.Concat(page.Where(m => m[0] == 0).Skip(1).Select(Text)), StringComparison.Ordinal);

            var log = await ReadAsync("log", "", "binary.k8s.io");
            Assert.Equal(await lab.KubectlAsync("logs", "talker"), string.Concat(log.Select(m => Encoding.UTF8.GetString(m))));
            var encoded = await ReadAsync("log", "", "base64.binary.k8s.io");
            Assert.Equal(
                string.Concat(log.Select(m => Encoding.UTF8.GetString(m))), string.Concat(encoded.Select(m => Encoding.UTF8.GetString(Convert.FromBase64String(Encoding.ASCII.GetString(m))))));
        }
        finally
        {
            await lab.KubectlAsync("delete", "pod", "talker", "--wait=false");
        }
    }

    private static string Text(byte[] message) => Encoding.UTF8.GetString(message, 1, message.Length - 1);

    private static string Decode(string base64) => Encoding.ASCII.GetString(Convert.FromBase64String(base64));

    private async Task<List<byte[]>> ReadAsync(string subresource, string query, string protocol, string? request = null)
    {
        var admin = KubernetesClientConfiguration.BuildConfigFromConfigFile(lab.Kubeconfig);
        using var certificate = X509Certificate2.CreateFromPem(Decode(admin.ClientCertificateData), Decode(admin.ClientCertificateKeyData));
        using var socket = new ClientWebSocket();
        socket.Options.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        socket.Options.ClientCertificates.Add(certificate);
        socket.Options.AddSubProtocol(protocol);
        var url = new UriBuilder(admin.Host) { Scheme = "wss", Path = $"/api/v1/namespaces/default/pods/talker/{subresource}", Query = query }.Uri;
        await socket.ConnectAsync(url, TestContext.Current.CancellationToken);
        Assert.Equal(protocol, socket.SubProtocol);
        if (request is not null)
        {
            await socket.SendAsync(Encoding.ASCII.GetBytes("\0" + request), WebSocketMessageType.Binary, endOfMessage: true, TestContext.Current.CancellationToken);
        }

        var messages = new List<byte[]>();
        var message = new MemoryStream();
        var buffer = new byte[4096];
        while (true)
        {
            var received = await socket.ReceiveAsync(buffer, TestContext.Current.CancellationToken);
            if (received.MessageType == WebSocketMessageType.Close)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, TestContext.Current.CancellationToken);
                return messages;
            }

            message.Write(buffer, 0, received.Count);
            if (received.EndOfMessage)
            {
                if (message.Length > 0)
                {
                    messages.Add(message.ToArray());
                }

                message.SetLength(0);
            }
        }
    }
}
