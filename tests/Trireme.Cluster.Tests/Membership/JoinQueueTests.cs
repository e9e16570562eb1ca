using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Membership;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.Cluster.Tests.Membership;

public sealed class JoinQueueTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly InMemoryStore _store = new(TimeProvider.System);
    private readonly List<string> _turns = [];

    [Fact]
    public async Task Machines_get_their_turns_as_they_came_however_long_one_takes()
    {
        var done = new TaskCompletionSource();
        var all = Task.WhenAll(JoinAsync("c", _time, done.Task), JoinAsync("b", _time, Task.CompletedTask), JoinAsync("a", _time, Task.CompletedTask));
        await UntilAsync(() => _time.GetUtcNow() - _time.Start > TimeSpan.FromMinutes(1));
        Assert.Equal(["c"], _turns);

        done.SetResult();
        await UntilAsync(() => all.IsCompleted);
        Assert.Equal(["c", "b", "a"], _turns);
        Assert.Empty((await _store.ListAsync(new ListRequest(""), TestContext.Current.CancellationToken)).Entries);
    }

    [Fact]
    public async Task One_that_stands_still_in_its_turn_is_passed()
    {
        _ = JoinAsync("hangs", new FakeTimeProvider(), new TaskCompletionSource().Task);
        var next = JoinAsync("next", _time, Task.CompletedTask);
        await UntilAsync(() => next.IsCompleted);
        Assert.Equal(["hangs", "next"], _turns);
    }

    private Task JoinAsync(string name, TimeProvider time, Task work) => new JoinQueue(_store, time).InTurnAsync(
        name,
        _ => { },
        () =>
        {
            _turns.Add(name);
            return work;
        },
        TestContext.Current.CancellationToken);

    private async Task UntilAsync(Func<bool> holds)
    {
        for (var i = 0; !holds(); i++)
        {
            Assert.True(i < 10_000, "did not come to hold");
            _time.Advance(TimeSpan.FromMilliseconds(100));
            await Task.Delay(1);
        }
    }
}
