using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.Cluster.Tests.Disruptions;
using Trireme.Cluster.Tests.Membership;
using Trireme.Storage.Etcd;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Cluster.Tests.Supervision;

/// <summary>A server whose store listens where all servers' do.</summary>
public sealed class StoreUpkeepTests : IEventRecorder
{
    private static readonly IPAddress s_server = IPAddress.Parse("127.0.96.1");

    [Fact]
    public async Task A_supervisor_makes_room_in_the_store_of_its_own_accord()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        Directory.CreateDirectory(directory.Etcd);
        var pki = new PkiDirectory(directory.Pki, TimeProvider.System, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.For(new MachineNames("server-1", [s_server])));
        var (authority, certificate) = (pki.PathOf("etcd/ca.crt"), pki.PathOf(ServerCertificates.EtcdServer));
        var url = EtcdAddresses.ClientUrl(s_server);
        var address = url.GetLeftPart(UriPartial.Authority);
        await using var cluster = await EtcdCluster.StartAsync(1, extraArguments:
        [
            "--quota-backend-bytes", $"{StoreRoomTests.Quota}", "--listen-client-urls", address, "--advertise-client-urls", address,
            "--cert-file", certificate + ".crt", "--key-file", certificate + ".key", "--trusted-ca-file", authority, "--client-cert-auth",
        ]);
        await using var store = new EtcdStore(new EtcdOptions { Endpoints = [url], Tls = new EtcdTlsFiles(authority, certificate + ".crt", certificate + ".key") }, TimeProvider.System);
        await StoreRoomTests.FillAsync(store, TestContext.Current.CancellationToken);

        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = s_server, EtcdMember = "m0" };
        var time = new FakeTimeProvider(TimeProvider.System.GetUtcNow()); // deadlines of calls are points in true time
        var room = new StoreRoom(StoreRoomTests.Quota, TestGate.Guarded(EtcdMembers.Options(directory, [url])), TimeProvider.System, NullLogger.Instance) { Term = TimeSpan.Zero, ReadDisk = StoreRoomTests.ReadEmptyDisk };
        using var stop = new CancellationTokenSource();
        var upkeep = new StoreUpkeep(directory, new EndpointBook(directory, NullLogger.Instance), () => config, room, this, time, NullLogger.Instance).RunAsync(stop.Token);
        time.Advance(TimeSpan.FromSeconds(10));

        await Eventually.HoldsAsync(
            async () =>
            {
                // What it waits for on its way; no more than passes in truth, or its calls would end too soon.
                time.Advance(TimeSpan.FromMilliseconds(20));
                return await StoreRoomTests.TryWriteAsync(store, TestContext.Current.CancellationToken);
            },
            "writes are accepted again");

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => upkeep);
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath)
    {
    }
}
