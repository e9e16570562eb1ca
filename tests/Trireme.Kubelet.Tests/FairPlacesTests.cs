using Microsoft.Extensions.Time.Testing;

namespace Trireme.Kubelet.Tests;

public sealed class FairPlacesTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly FairPlaces _places;

    public FairPlacesTests() => _places = new FairPlaces(2, TimeSpan.FromMinutes(1), _time);

    [Fact]
    public async Task Pulls_that_never_end_do_not_keep_others_from_beginning()
    {
        Assert.All([Take("slow"), Take("slow")], t => Assert.True(t.IsCompletedSuccessfully));
        var next = Take("default");
        Assert.False(next.IsCompleted);

        _time.Advance(TimeSpan.FromMinutes(1));

        using var place = await next;
    }

    [Fact]
    public async Task Who_underWay_least_comes_first_then_who_waits_longest()
    {
        var greedy = await Task.WhenAll(Take("greedy"), Take("greedy"));
        Task<IDisposable>[] waiting = [Take("greedy"), Take("b"), Take("c")];

        greedy[0].Dispose();
        using var b = await waiting[1];
        greedy[1].Dispose();

        // Nobody of "greedy" pulls any more: it is its turn before that of "c", which came later.
        using var last = await waiting[0];
        Assert.False(waiting[2].IsCompleted);
    }

    [Fact]
    public async Task A_place_that_was_given_up_or_given_on_is_not_given_twice()
    {
        var slow = await Take("a");
        using var stop = new CancellationTokenSource();
        using var other = await Take("a");
        var cancelled = _places.TakeAsync("b", 0, stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);

        _time.Advance(TimeSpan.FromMinutes(1));
        slow.Dispose();
        slow = await Take("b");
        using var second = await Take("b");

        Assert.False(Take("b").IsCompleted);
        slow.Dispose();
    }

    [Fact]
    public async Task A_higher_priority_comes_first_until_others_are_overdue()
    {
        var first = await Take("busy");
        using var second = await Take("busy");
        var (ordinary, important) = (Take("other"), Take("busy", priority: 1000));

        first.Dispose();
        Assert.Same(important, await Task.WhenAny(ordinary, important));

        var crowd = Enumerable.Range(0, 40).Select(_ => Take("busy", priority: 1000)).ToList();
        for (var turn = 0; turn < 6; turn++)
        {
            Assert.False(ordinary.IsCompleted);
            _time.Advance(TimeSpan.FromMinutes(1));
        }

        await TestKit.Eventually.HoldsAsync(() => ordinary.IsCompleted, "it is overdue");
        Assert.False(crowd[^1].IsCompleted);
    }

    private Task<IDisposable> Take(string @namespace, int priority = 0) => _places.TakeAsync(@namespace, priority, TestContext.Current.CancellationToken);
}
