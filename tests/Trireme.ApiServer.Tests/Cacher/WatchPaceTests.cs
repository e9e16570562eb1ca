using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Cacher;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class WatchPaceTests
{
    private static readonly TimeSpan s_longest = TimeSpan.FromMilliseconds(100);

    private readonly FakeTimeProvider _time = new();
    private readonly WatchPace _pace;

    public WatchPaceTests() => _pace = new WatchPace(_time, processors: 2);

    [Fact]
    public void Few_watchers_get_every_event_at_once()
    {
        Enter(WatchPace.FewWatchers);
        Assert.All(Enumerable.Range(0, 10_000), _ => Assert.True(_pace.WaitAsync().IsCompleted));
    }

    [Fact]
    public async Task Many_watchers_get_an_event_after_a_quiet_time_at_once_and_take_turns_when_more_follow()
    {
        Enter(500);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.All(Enumerable.Range(0, 500), _ => Assert.True(_pace.WaitAsync().IsCompleted));

        var waiting = Enumerable.Range(0, 500).Select(_ => _pace.WaitAsync()).ToList();
        Assert.All(waiting, turn => Assert.False(turn.IsCompleted));

        // One after the other: the last are not served with the first.
        _time.Advance(TimeSpan.FromMilliseconds(10));
        await DoneAsync(waiting[0]);
        Assert.False(waiting[^1].IsCompleted);
        while (!waiting[^1].IsCompleted)
        {
            _time.Advance(TimeSpan.FromMilliseconds(1));
            await Task.Yield();
        }

        Assert.All(waiting, turn => Assert.True(turn.IsCompleted));
    }

    [Fact]
    public async Task Nobody_waits_longer_than_a_tenth_of_a_second_and_who_has_left_does_not_count()
    {
        const int watchers = 100_000;
        Enter(watchers);
        var waiting = Enumerable.Range(0, watchers).Select(_ => _pace.WaitAsync()).ToList();
        _time.Advance(s_longest);
        await DoneAsync(waiting[^1]);
        Assert.False(_pace.WaitAsync().IsCompleted);
        for (var i = 0; i < watchers; i++)
        {
            _pace.Leave();
        }

        Assert.True(_pace.WaitAsync().IsCompleted);
    }

    private static Task DoneAsync(Task turn) => turn.WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken);

    private void Enter(int watchers)
    {
        for (var i = 0; i < watchers; i++)
        {
            _pace.Enter();
        }
    }
}
