using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Presence;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Presence;

/// <summary>Three servers over one registry, stepped in rounds of 2 s. Probes are answered by the test.</summary>
public sealed class ServerLeasesAtRestTests : IAsyncDisposable
{
    private readonly RegistryHarness _api = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Dictionary<ServerAddress, ServerLeases> _running = [];
    private readonly HashSet<ServerAddress> _unreachable = [];
    private readonly ServerAddress[] _servers =
    [
        .. Enumerable.Range(1, 3).Select(i => new ServerAddress(IPAddress.Parse($"192.0.2.{i}"), 6443)),
    ];
    private int _unansweredProbes;

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Fact]
    public async Task At_rest_each_server_writes_once_in_ten_seconds()
    {
        await SettleAsync();

        Assert.Equal(3 * 3, await CountWritesAsync(seconds: 30));
        Assert.Equal(3, Listed().Count);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 4)]
    [InlineData(2, 8)]
    public async Task A_hung_server_leaves_within_ten_seconds_and_no_other_does(int hung, int phaseSeconds)
    {
        await SettleAsync();
        await RunAsync(phaseSeconds);

        _running.Remove(_servers[hung]);
        _unreachable.Add(_servers[hung]);
        await RunAsync(seconds: 10, () => Assert.All(_running.Keys, s => Assert.Contains($"{s.Address}", Listed())));

        await RunAsync(seconds: 10, () => Assert.Equal(2, Listed().Count));
        Assert.Equal(1, _unansweredProbes);
    }

    [Fact]
    public async Task The_others_rest_again_when_a_dead_server_is_forgotten()
    {
        await SettleAsync();

        _running.Remove(_servers[0]);
        _unreachable.Add(_servers[0]);
        await RunAsync(seconds: 90);

        Assert.Equal(2, await CountWritesAsync(seconds: 10));
    }

    [Fact]
    public async Task A_server_that_cannot_be_probed_stays_while_it_renews()
    {
        await SettleAsync();

        _unreachable.Add(_servers[0]);

        await RunAsync(seconds: 20, () => Assert.Equal(3, Listed().Count));
    }

    [Fact]
    public async Task All_renew_in_every_round_beside_a_server_that_judges_by_eight_seconds()
    {
        await SettleAsync();

        // Without probes it writes the same lease as an older release does.
        _running[_servers[0]] = Create(_servers[0], neighbor: null);
        await RunAsync(seconds: 40);

        Assert.Equal(3 * 5, await CountWritesAsync(seconds: 10));
    }

    [Fact]
    public async Task A_server_that_did_not_run_for_a_while_removes_nobody_at_once()
    {
        await SettleAsync();
        _unreachable.Add(_servers[0]);
        await RunAsync(seconds: 20);

        // The last in a round has seen the others' newest leases, and sees nothing newer when it resumes.
        _running.Remove(_servers[0]);
        _running.Remove(_servers[1]);
        _time.Advance(TimeSpan.FromMinutes(2));

        await RunAsync(seconds: 4, () => Assert.Equal(3, Listed().Count));
    }

    [Fact]
    public async Task A_server_whose_cache_lags_still_leaves_the_endpoints_when_it_stops()
    {
        await SettleAsync();
        await using var lagging = new RegistryHarness();
        await lagging.WithNamespaceAsync();
        var endpoints = new KubernetesEndpoints(Connect(), lagging.Registry, _time);

        await endpoints.RemoveAsync(_servers[0], _servers[1..], CancellationToken.None);

        await _api.Registry.WaitUntilCurrentAsync("", "endpoints", CancellationToken.None);
        Assert.Equal(["192.0.2.2", "192.0.2.3"], Listed());
    }

    private async Task SettleAsync()
    {
        await _api.WithNamespaceAsync();
        await _api.WithNamespaceAsync(ServerLeases.Namespace);
        foreach (var server in _servers)
        {
            _running[server] = Create(server, new NeighborCheck((other, _) => ProbeAsync(other)));
        }

        await RunAsync(seconds: 40);
    }

    private Task<bool> ProbeAsync(ServerAddress server)
    {
        var hangs = _unreachable.Contains(server);
        _unansweredProbes += hangs ? 1 : 0;
        return hangs ? new TaskCompletionSource<bool>().Task : Task.FromResult(true);
    }

    private Loopback Connect() => new(_api.Registry, new UnionAuthorizer([]));

    private ServerLeases Create(ServerAddress server, NeighborCheck? neighbor) =>
        new(server, Connect(), _api.Registry, _time, NullLogger<ServerLeases>.Instance) { Neighbor = neighbor };

    private List<string> Listed() =>
        [.. new KubernetesEndpoints(Connect(), _api.Registry, TimeProvider.System).Listed()];

    private async Task<long> CountWritesAsync(int seconds)
    {
        var before = await _api.Store.CurrentRevisionAsync();
        await RunAsync(seconds);
        return (await _api.Store.CurrentRevisionAsync()).Value - before.Value;
    }

    private async Task RunAsync(int seconds, Action? afterEachServer = null)
    {
        for (var elapsed = 0; elapsed < seconds; elapsed += 2)
        {
            _time.Advance(TimeSpan.FromSeconds(2));
            foreach (var server in _running.Values)
            {
                await server.RoundAsync(CancellationToken.None);
                await _api.Registry.WaitUntilCurrentAsync(ServerLeases.Group, "leases", CancellationToken.None);
                afterEachServer?.Invoke();
            }
        }
    }
}
