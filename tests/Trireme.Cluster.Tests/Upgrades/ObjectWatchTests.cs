using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Upgrades;

public sealed class ObjectWatchTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    private int Reads => _api.Requests.Count(request => request.Verb is "get" or "list");

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _api.DisposeAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task The_upgrade_order_is_read_only_once_there_is_one()
    {
        var watch = await StartAsync(JoinMaterial.System, JoinMaterial.UpgradeName);
        using var folder = new TempDirectory();
        var programs = new MachinePrograms(new(folder["data"]), TestPrograms.Write(folder["installed"], "exit 0"));
        var channel = new NodeChannel(RolloutTopic.Upgrade, "node", _api, _time);
        var follower = new UpgradeFollower("node", false, programs, channel, null!, _time, NullLogger.Instance)
        {
            Watch = watch,
        };
        _api.ClearRequests();
        Assert.Null(await follower.OrderAsync(_stop.Token));
        Assert.Equal(0, Reads);

        var order = new UpgradeOrder
        {
            Id = "1",
            Program = TestPrograms.Program(40),
            State = UpgradeState.Rolling,
        };
        await new UpgradeOrders(_api).TryWriteAsync(new(null, null), order, _stop.Token);

        await Eventually.HoldsAsync(async () => await follower.OrderAsync(_stop.Token) is not null, "it is read");
    }

    [Fact]
    public async Task The_loops_poll_while_the_watch_is_broken()
    {
        var watch = await StartAsync(JoinMaterial.System, JoinMaterial.UpgradeName);

        _api.CloseWatches();

        await Eventually.HoldsAsync(() => !UpgradeOrders.IsIdle(watch), "the watch is not trusted");
        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(100));
                return UpgradeOrders.IsIdle(watch);
            },
            "the watch is back"
        );
    }

    [Fact]
    public async Task The_ca_plan_is_read_again_only_after_a_change_and_then_until_it_is_applied()
    {
        using var folder = new TempDirectory();
        var directory = new MachineDirectory(folder.Path);
        var watch = await StartAsync(JoinMaterial.Public, JoinMaterial.AuthoritiesName);
        var follower = new AuthorityFollower(
            directory,
            () => throw new NotSupportedException(),
            new NodeChannel(RolloutTopic.Rotation, "node", _api, _time),
            (_, _) => throw new NotSupportedException(),
            (_, _) => throw new NotSupportedException(),
            _time,
            NullLogger.Instance
        )
        {
            Watch = watch,
        };
        await follower.SyncAsync(_stop.Token);
        _api.ClearRequests();
        await follower.SyncAsync(_stop.Token);
        Assert.Equal(0, Reads);

        _api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = JoinMaterial.Public, Name = JoinMaterial.AuthoritiesName },
                Data = new() { ["plan"] = "" },
            }
        );
        await Eventually.HoldsAsync(() => watch.Current?.Value is not null, "the change arrives");

        // The plan is empty, so each read of it fails.
        await Assert.ThrowsAsync<ConfigurationException>(() => follower.SyncAsync(_stop.Token));
        await Assert.ThrowsAsync<ConfigurationException>(() => follower.SyncAsync(_stop.Token));
    }

    private async Task<ObjectWatch<ConfigMap>> StartAsync(string @namespace, string name)
    {
        var watch = new ObjectWatch<ConfigMap>(@namespace, name, _time, NullLogger.Instance);
        _running = watch.RunAsync(_api, _stop.Token);
        await Eventually.HoldsAsync(() => _api.Requests.Any(request => request.Verb == "watch"), "it watches");
        return watch;
    }
}
