using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Storage.Etcd.Transport;
using Trireme.Storage.Etcd.Watching;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Storage.Etcd.Tests;

public sealed class WatchSessionTests
{
    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public Task Progress_is_requested_only_while_no_changes_arrive() =>
        WatchAsync(
            async (member, _, changeAsync) =>
            {
                for (var i = 0; i < 6; i++)
                {
                    await changeAsync();
                    _time.Advance(s_second / 2);
                }

                _time.Advance(s_second);

                using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
                var received = "";
                await Eventually.HoldsAsync(
                    async () =>
                    {
                        var metrics = await http.GetStringAsync(new Uri(member.MetricsUrl, "/metrics"));
                        received = metrics.Split('\n').Single(IsWatchMessageCount).Split(' ')[^1];
                        return received != "1";
                    },
                    "a request follows the one that created the watch"
                );
                Assert.Equal("2", received);
            }
        );

    [Fact]
    public Task A_hung_member_is_given_up_at_the_first_tick_after_three_seconds() =>
        WatchAsync(
            (member, session, _) =>
            {
                member.Pause();
                Tick(3);
                Assert.False(session.IsStale);
                Tick(1);
                Assert.True(session.IsStale);
                return Task.CompletedTask;
            }
        );

    [Fact]
    public Task A_process_that_did_not_run_gives_its_member_time_to_answer() =>
        WatchAsync(
            (member, session, _) =>
            {
                member.Pause();
                _time.Advance(s_second * 10);
                Tick(1);
                Assert.False(session.IsStale);
                Tick(1);
                Assert.True(session.IsStale);
                return Task.CompletedTask;
            }
        );

    private static bool IsWatchMessageCount(string line) =>
        line.StartsWith("grpc_server_msg_received_total", StringComparison.Ordinal)
        && line.Contains("etcdserverpb.Watch", StringComparison.Ordinal);

    private void Tick(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _time.Advance(s_second);
        }
    }

    /// <summary>Runs a test against a session that has just delivered a change and waits for the next.</summary>
    private async Task WatchAsync(Func<EtcdProcess, WatchSession, Func<Task>, Task> test)
    {
        using var stop = Eventually.Deadline();
        await using var cluster = await EtcdCluster.StartAsync();
        var options = new EtcdOptions { Endpoints = cluster.Endpoints, TotalTimeout = Eventually.Limit };
        await using var store = new EtcdStore(options, TimeProvider.System);
        using var pool = new MemberPool(options, TimeProvider.System, NullLogger.Instance);
        var member = await pool.GetAsync(stop.Token);
        var session = new WatchSession(member, new Keys(""), () => options.WatchStaleAfter, _time, () => 0);
        await using var batches = session.ReadAsync(new Revision(1), stop.Token).GetAsyncEnumerator(stop.Token);
        var next = batches.MoveNextAsync().AsTask();
        try
        {
            await ChangeAsync();
            await test(cluster.Members[0], session, ChangeAsync);
        }
        finally
        {
            cluster.Members[0].Resume();
            await stop.CancelAsync();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task ChangeAsync()
        {
            var change = await store.CommitAsync(new Transaction([], [Operation.Put("/a", new byte[1])]), stop.Token);
            for (var seen = Revision.None; seen < change.Revision; next = batches.MoveNextAsync().AsTask())
            {
                Assert.True(await next);
                seen = batches.Current.Revision;
            }
        }
    }
}
