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
        var cancelled = _places.TakeAsync("b", stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);

        _time.Advance(TimeSpan.FromMinutes(1));
        slow.Dispose();
        slow = await Take("b");
        using var second = await Take("b");

        Assert.False(Take("b").IsCompleted);
        slow.Dispose();
    }

    private Task<IDisposable> Take(string @namespace) => _places.TakeAsync(@namespace, TestContext.Current.CancellationToken);
}
