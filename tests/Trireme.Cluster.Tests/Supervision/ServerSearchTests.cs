using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Networking;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class ServerSearchTests
{
    [Theory]
    [InlineData("ours", ServerCertificates.ApiServer, true)]
    [InlineData("ours", ServerCertificates.Kubelet, false)]
    [InlineData("theirs", ServerCertificates.ApiServer, false)]
    public async Task Of_those_who_answer_only_a_server_of_this_cluster_is_believed(string cluster, string certificate, bool believed)
    {
        using var folder = new TempDirectory();
        using NetworkNamespace lost = new(), other = new();
        lost.Connect("10.9.0.1/24", other, "10.9.0.2/24");
        var directory = new MachineDirectory(folder["ours"]);
        PkiDirectory Pki(string name) => new(new MachineDirectory(folder[name]).Pki, TimeProvider.System, NullLogger.Instance);
        Pki("ours").EnsureAuthorities();
        Pki(cluster).EnsureAuthorities();
        Pki(cluster).EnsureLeaves(ServerCertificates.For(new MachineNames("other", [IPAddress.Parse("10.9.0.2")])));
        using var shown = PemKeyPair.TryLoad(Pki(cluster).PathOf(certificate))!.ToCertificate();
        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var listener = other.Within(() => new TcpListener(IPAddress.Any, Ports.ApiServer));
        listener.Start();
        var visits = 0;
        var serving = Task.WhenAll(other.Within(() => ServerSearch.AnswerAsync(stop.Token)), ServeAsync());

        var book = new EndpointBook(directory, NullLogger.Instance);
        var worker = new MachineConfig { Name = "lost", Role = MachineRole.Worker, AdvertiseAddress = IPAddress.Parse("10.9.0.1") };
        while (believed ? book.Known.ApiServers.Count == 0 : Volatile.Read(ref visits) == 0)
        {
            await lost.RunWithinAsync(() => new ServerSearch(directory, book, worker, TimeProvider.System, NullLogger.Instance).SearchAsync(stop.Token));
        }

        Assert.Equal(believed ? ["10.9.0.2:6443"] : [], book.Known.ApiServers.Keys);

        // The same proof confirms an address, but never that of a bridge whose packets only pass the cluster's interface.
        lost.Ip("link add docker0 type bridge");
        lost.Ip("addr add 172.17.0.1/16 dev docker0");
        other.Ip("route add 172.17.0.0/16 via 10.9.0.1");
        var evidence = new AddressEvidence(worker, book, new ServerSearch(directory, book, worker, TimeProvider.System, NullLogger.Instance), () => false);
        await lost.RunWithinAsync(async () =>
        {
            while (believed && !await evidence.PeerAnswersAsync(new("eth0", worker.AdvertiseAddress, 24), stop.Token))
            {
                stop.Token.ThrowIfCancellationRequested();
            }

            Assert.False(await evidence.PeerAnswersAsync(new("docker0", IPAddress.Parse("172.17.0.1"), 16), stop.Token));
        });
        await stop.CancelAsync();
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        async Task ServeAsync()
        {
            while (true)
            {
                await using var tls = new SslStream((await listener.AcceptTcpClientAsync(stop.Token)).GetStream());
                Interlocked.Increment(ref visits);
                await tls.AuthenticateAsServerAsync(shown).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            }
        }
    }
}
