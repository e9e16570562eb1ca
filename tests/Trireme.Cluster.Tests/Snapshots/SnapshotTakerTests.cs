using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Storage;
using Trireme.TestKit;
using Trireme.TestKit.Engines;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>Snapshots of a real etcd over TLS, taken by a standby server.</summary>
public sealed class SnapshotTakerTests : IAsyncLifetime
{
    private readonly TempDirectory _temporary = new();
    private readonly IPAddress _address = new([127, 77, .. RandomNumberGenerator.GetBytes(2)]);

    // Bound and not listening: a standby server has no member of its own.
    private readonly Socket _ownMember = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private LoopbackStore _etcd = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private MachineDirectory Machine => new(_temporary.Path);

    public async ValueTask InitializeAsync()
    {
        _ownMember.Bind(new IPEndPoint(_address, Ports.EtcdClient));
        _etcd = await LoopbackStore.StartAsync(
            await TestEngines.GetAsync(),
            Machine.Root,
            Machine.Etcd,
            alone: false,
            TimeProvider.System,
            Token
        );
        new KnownEndpoints { EtcdServers = [_etcd.Endpoint.ToString()] }.Save(Machine);
    }

    [Fact]
    public async Task Handshakes_that_are_slower_than_a_failover_probe_do_not_cost_the_snapshot()
    {
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        using var stop = Eventually.Deadline();
        relay.Start();
        var relaying = RelaySlowlyAsync(relay, stop.Token);
        new KnownEndpoints { EtcdServers = [$"https://{relay.LocalEndpoint}"] }.Save(Machine);
        using var locations = SnapshotLocations.Configured(Machine, null, TimeProvider.System);

        var taken = await TakeAsync(locations);

        Assert.True(File.Exists(Path.Combine(Machine.Snapshots, taken.Name)));
        await stop.CancelAsync();
        await relaying.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
    }

    [Fact]
    public async Task A_failed_upload_falls_back_to_the_data_directory_unless_the_user_named_the_place()
    {
        await using var service = new S3StandIn();
        await File.WriteAllTextAsync(
            _temporary[S3Target.CredentialsFile],
            $"AWS_ACCESS_KEY_ID={S3StandIn.KeyId}\nAWS_SECRET_ACCESS_KEY={S3StandIn.Secret}",
            Token
        );
        var place = $"s3://backups?endpoint={service.Endpoint}";
        using var locations = SnapshotLocations.Configured(Machine, place, TimeProvider.System);
        using var named = SnapshotLocations.Only(Machine, place, TimeProvider.System);
        var remote = await TakeAsync(locations);
        service.IsReadOnly = true;

        await Assert.ThrowsAsync<SnapshotException>(() => TakeAsync(named));
        var local = await TakeAsync(locations);

        Assert.Null(remote.Warning);
        Assert.Contains("read only", local.Warning, StringComparison.Ordinal);
        Assert.Equal(
            ["s3://backups/", Machine.Snapshots],
            (await locations.ListAsync(Token)).Snapshots.Select(s => s.Target.Place)
        );
        Assert.Equal(
            local.Name,
            (await locations.FindLatestAsync(null, DateTimeOffset.MaxValue, Assert.Fail, Token))?.Name
        );
    }

    [Fact]
    public async Task Without_the_target_a_local_snapshot_is_the_latest_only_if_it_is_recent()
    {
        using var locations = SnapshotLocations.Configured(
            Machine,
            "s3://backups?endpoint=invalid",
            TimeProvider.System
        );
        var taken = await TakeAsync(locations);
        var warnings = new List<string>();

        Assert.Equal(taken.Name, (await locations.FindAsync(taken.Name, Token))?.Name);
        Assert.Equal(
            taken.Name,
            (await locations.FindLatestAsync(null, DateTimeOffset.MinValue, warnings.Add, Token))?.Name
        );
        Assert.Single(warnings);
        var refusal = await Assert.ThrowsAsync<SnapshotException>(() =>
            locations.FindLatestAsync(null, DateTimeOffset.MaxValue, warnings.Add, Token)
        );
        Assert.Contains(taken.Name, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_old_site_that_returns_neither_prunes_the_new_one_nor_passes_for_it()
    {
        using var locations = SnapshotLocations.Only(Machine, _temporary["target"], TimeProvider.System);
        var first = await TakeAsync(locations);
        var key = RecoveryKey.Of(new PkiDirectory(Machine.Pki, TimeProvider.System, NullLogger.Instance));
        BackupSite.Of(Machine).CreateSuccessor(Machine);
        var restored = await TakeAfterAsync(first);
        Assert.Equal(
            restored.Name,
            await SnapshotLocations.FindLatestAsync(locations.Primary, null, key, _ => false, Token)
        );

        // Every release prunes the names that begin as its own do.
        Assert.False(SnapshotName.IsOf(restored.Name, first.Header.Cluster));
        File.Delete(Machine.Within(BackupSite.FileName));
        var returned = await TakeAfterAsync(restored);

        var refusal = await Assert.ThrowsAsync<SnapshotException>(() =>
            SnapshotLocations.FindLatestAsync(locations.Primary, null, key, _ => false, Token)
        );
        Assert.Contains($"{returned.Name} or {restored.Name}", refusal.Message, StringComparison.Ordinal);

        async Task<TakenSnapshot> TakeAfterAsync(TakenSnapshot earlier)
        {
            await Eventually.HoldsAsync(
                () => TimeProvider.System.GetUtcNow() > earlier.Header.Created.AddSeconds(1),
                "names differ in their time"
            );
            return await TakeAsync(locations);
        }
    }

    [Fact]
    public async Task A_test_restore_does_not_start_on_a_disk_that_it_would_fill()
    {
        using var locations = SnapshotLocations.Configured(Machine, null, TimeProvider.System);
        using var disk = new SmallDisk("130m");
        var taken = await TakeAsync(locations);
        var key = RecoveryKey.Of(new PkiDirectory(Machine.Pki, TimeProvider.System, NullLogger.Instance));
        var drill = new RestoreDrill(new(disk.Path), await TestEngines.GetAsync(), TimeProvider.System);
        await using var snapshot = await taken.Target.OpenAsync(taken.Name, Token);

        var refusal = await Assert.ThrowsAsync<SnapshotException>(() => drill.RunAsync(snapshot, key, Token));

        Assert.Equal((true, false), (refusal.IsDiskFull, refusal.IsDamage));
        Assert.EndsWith(
            "a test restore: it needs 256 MiB free, and has 130",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_snapshot_stops_before_it_fills_the_disk()
    {
        using var locations = SnapshotLocations.Configured(Machine, null, TimeProvider.System);
        using var disk = new SmallDisk("140m");
        await using var store = _etcd.OpenStore(TimeProvider.System);
        for (var number = 0; number < 24; number++)
        {
            await store.CommitAsync(Transaction.Create($"/bulk/{number}", new byte[1 << 20]), Token);
        }

        using var work = await SnapshotWork.BeginAsync(new(disk.Path), TimeProvider.System, Token);
        var refusal = await Assert.ThrowsAsync<SnapshotException>(() =>
            Taker().TakeAsync(locations, "test", work, Token)
        );

        Assert.Contains("too full for a snapshot", refusal.Message, StringComparison.Ordinal);
        Assert.Empty((await locations.ListAsync(Token)).Snapshots);
    }

    public async ValueTask DisposeAsync()
    {
        await _etcd.DisposeAsync();
        _ownMember.Dispose();
        _temporary.Dispose();
    }

    private Task<TakenSnapshot> TakeAsync(SnapshotLocations locations) => Taker().TakeAsync(locations, "test", Token);

    private SnapshotTaker Taker()
    {
        var config = new MachineConfig
        {
            Name = "standby",
            AdvertiseAddress = _address,
            StandsBy = true,
        };
        return new SnapshotTaker(Machine, config, TimeProvider.System, NullLogger.Instance, _ => { });
    }

    private async Task RelaySlowlyAsync(TcpListener relay, CancellationToken stop)
    {
        using var client = await relay.AcceptTcpClientAsync(stop);
        var others = RelaySlowlyAsync(relay, stop);
        await Task.Delay(TimeSpan.FromMilliseconds(700), TimeProvider.System, stop);
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, _etcd.Endpoint.Port, stop);
        var (near, far) = (client.GetStream(), server.GetStream());
        await Task.WhenAll(near.CopyToAsync(far, stop), far.CopyToAsync(near, stop), others);
    }
}
