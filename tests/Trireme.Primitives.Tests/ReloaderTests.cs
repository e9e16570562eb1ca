using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class ReloaderTests
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _told = [];

    [Fact]
    public void Files_are_looked_at_once_in_an_interval_however_many_ask()
    {
        var looks = 0;
        var reloader = Of(() => looks++);
        reloader.ReloadIfDue();
        Assert.Equal(0, looks);

        _time.Advance(s_interval);
        reloader.ReloadIfDue();
        reloader.ReloadIfDue();
        Assert.Equal(1, looks);
    }

    [Fact]
    public void A_wrong_file_is_told_of_once_in_an_interval_and_a_mistake_is_thrown()
    {
        Exception failure = new ConfigurationException("wrong");
        var reloader = Of(() => throw failure);
        _time.Advance(s_interval);
        reloader.ReloadIfDue();
        reloader.ReloadIfDue();
        Assert.Equal(["wrong"], _told);

        failure = new InvalidOperationException();
        _time.Advance(s_interval);
        Assert.Throws<InvalidOperationException>(reloader.ReloadIfDue);
    }

    private Reloader Of(Action reload) => new(s_interval, _time, reload, e => _told.Add(e.Message));
}
