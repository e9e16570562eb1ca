using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Client.Informers;
using Trireme.Cluster.Fencing;
using Trireme.Component.Fencing;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Fencing;

/// <summary>How much the fencing loops do while they are unused, and while servers are slow.</summary>
public sealed class FencingLoadTests : IAsyncDisposable
{
    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    private readonly TestApi _api = new();
    private readonly FakeMachine _machine = new();
    private readonly RecordingTime _time = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _api.DisposeAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task The_agent_waits_for_the_tick_until_a_pod_asks_for_a_permit()
    {
        _running = CreateAgent((_, _) => Task.FromResult(false)).RunAsync(_stop.Token);
        _time.Delays.Clear();

        _time.Advance(s_second);
        await Eventually.HoldsAsync(() => _time.Delays.Count == 2, "both loops wait again");
        Assert.Equal([s_second, s_second], _time.Delays);

        _machine.Request = new FencingRequest("1", 100, ["pod"], []);
        _time.Advance(s_second);
        await Eventually.HoldsAsync(() => _machine.Permit?.RequestId == "1", "the request is answered");
        Assert.Contains(TimeSpan.FromMilliseconds(200), _time.Delays);
    }

    [Fact]
    public async Task Requests_for_promises_do_not_pile_up_at_a_slow_server()
    {
        _machine.Permit = new FencingPermit(
            _machine.Now() + (5 * s_second),
            1,
            ["pod"],
            [],
            ["192.0.2.1", "192.0.2.2"],
            "1"
        );
        List<string> asked = [];
        var slow = new TaskCompletionSource<bool>();
        var agent = CreateAgent(
            (server, _) =>
            {
                asked.Add(server.Address.ToString());
                return asked[^1] == "192.0.2.1" ? slow.Task : Task.FromResult(false);
            }
        );

        for (var round = 0; round < 6; round++)
        {
            await agent.AskServersAsync(_stop.Token);
        }

        Assert.Equal([3, 6], asked.CountBy(server => server).Select(count => count.Value));
    }

    [Fact]
    public async Task Takeovers_sleep_until_there_is_a_lease()
    {
        var seen = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var clock = new TakeoverClock(() =>
        {
            seen.TrySetResult();
            return TimeSpan.Zero;
        });
        var informers = new InformerFactory(_api, NullLoggerFactory.Instance, TimeProvider.System);
        var takeover = new PodTakeover("a", _api, clock, _time);
        _running = new TakeoverLoop(takeover, new(_api, _time), informers, _time, NullLogger.Instance).RunAsync(
            _stop.Token
        );

        _time.Advance(s_second);
        await Eventually.HoldsAsync(() => _time.Delays.Contains(Timeout.InfiniteTimeSpan), "it sleeps");

        await _api.CreateAsync(FencingRecord.NewLease("n"), _stop.Token);
        await Eventually.HoldsAsync(() => seen.Task.IsCompleted, "the Lease's time is counted");
    }

    private FencingAgent CreateAgent(Func<IPEndPoint, CancellationToken, Task<bool>> askServer) =>
        new("n", _api, _machine, askServer, _machine.Now, _time, NullLogger.Instance)
        {
            KnownServers = () => ["192.0.2.1"],
            KubeletPid = () => 100,
            EnsureGuard = () => { },
            IsSuspended = () => false,
        };

    /// <summary>Records the delay of each one-shot timer, once it is set.</summary>
    private sealed class RecordingTime : FakeTimeProvider
    {
        public ConcurrentQueue<TimeSpan> Delays { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            if (period == Timeout.InfiniteTimeSpan)
            {
                Delays.Enqueue(dueTime);
            }

            return timer;
        }
    }
}
