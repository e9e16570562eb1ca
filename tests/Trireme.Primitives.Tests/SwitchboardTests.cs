using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class SwitchboardTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();
    private readonly FakeTimeProvider _time = new();
    private readonly Switchboard _lab;
    private readonly Switchboard _machine;

    public SwitchboardTests()
    {
        Switchboard.Create(_path);
        (_lab, _machine) = (Switchboard.Open(_path), Switchboard.Open(_path));
    }

    [Fact]
    public void A_point_waits_for_its_moment_and_subject_and_tells_that_it_was_reached()
    {
        Assert.Null(_machine.Take(Moment.BeforeCommit, "ours"));
        _lab.Arm(Moment.BeforeCommit, "ours", 200);

        Assert.Null(_machine.Take(Moment.AfterCommit, "ours"));
        Assert.Null(_machine.Take(Moment.BeforeCommit, "theirs"));
        Assert.Null(_machine.Take(Moment.BeforeCommit, null));
        Assert.False(_lab.IsReached);
        Assert.Equal((byte)200, _machine.Take(Moment.BeforeCommit, "ours"));
        Assert.True(_lab.IsReached);
    }

    [Fact]
    public void Of_many_that_come_at_once_one_is_hit()
    {
        _lab.Arm(Moment.Elected, null, 0);

        Assert.Equal(1, ParallelEnumerable.Range(0, 1000).Count(i => _machine.Take(Moment.Elected, $"lease-{i}") is not null));
        Assert.True(_lab.Disarm());
    }

    [Fact]
    public void A_point_that_is_disarmed_hits_nobody()
    {
        _lab.Arm(Moment.Elected, null, 0);

        Assert.False(_lab.Disarm());
        Assert.Null(_machine.Take(Moment.Elected, null));
    }

    [Fact]
    public void A_file_that_others_may_write_is_refused()
    {
        File.SetUnixFileMode(_path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.OtherWrite);

        Assert.Throws<ConfigurationException>(() => Switchboard.Open(_path));
    }

    [Fact]
    public void A_jump_moves_the_calendar_only()
    {
        var clock = new SkewedClock(_machine, _time);
        var before = clock.GetTimestamp();

        _lab.Skew = _lab.Skew.Now(_time) with { Calendar = TimeSpan.FromHours(-2) };

        Assert.Equal(_time.GetUtcNow().AddHours(-2), clock.GetUtcNow());
        Assert.Equal(TimeSpan.Zero, clock.GetElapsedTime(before));
    }

    [Theory]
    [InlineData(1, 20)]
    [InlineData(-0.5, 5)]
    public void A_drift_moves_calendar_stopwatch_and_timers_and_what_is_gained_stays(double drift, int seconds)
    {
        var clock = new SkewedClock(_machine, _time);
        var (date, stamp) = (clock.GetUtcNow(), clock.GetTimestamp());
        _lab.Skew = _lab.Skew.Now(_time) with { Drift = drift };
        var pause = Task.Delay(TimeSpan.FromSeconds(seconds), clock, TestContext.Current.CancellationToken);

        _time.Advance(TimeSpan.FromSeconds(9));
        Assert.False(pause.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(pause.IsCompleted);
        _lab.Skew = _lab.Skew.Now(_time) with { Drift = 0 };
        _time.Advance(TimeSpan.FromSeconds(100));

        Assert.Equal(seconds + 100, (clock.GetUtcNow() - date).TotalSeconds, 0.001);
        Assert.Equal(seconds + 100, clock.GetElapsedTime(stamp).TotalSeconds, 0.001);
    }

    [Fact]
    public void The_stopwatch_does_not_go_back_when_a_change_comes_late()
    {
        var clock = new SkewedClock(_machine, _time);
        _lab.Skew = _lab.Skew.Now(_time) with { Drift = 1 };
        _time.Advance(TimeSpan.FromSeconds(1));
        var late = _lab.Skew.Now(_time) with { Drift = 0 };
        _time.Advance(TimeSpan.FromSeconds(1));
        var before = clock.GetTimestamp();

        _lab.Skew = late;

        Assert.Equal(before, clock.GetTimestamp());
    }

    public void Dispose()
    {
        _lab.Dispose();
        _machine.Dispose();
        File.Delete(_path);
    }
}
