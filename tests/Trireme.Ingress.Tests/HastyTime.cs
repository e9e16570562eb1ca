namespace Trireme.Ingress.Tests;

/// <summary>Real time that can skip ahead, and in which a route's ten-second windows are short.</summary>
internal sealed class HastyTime : TimeProvider
{
    private long _skipped;

    public void Skip(TimeSpan time) => Interlocked.Add(ref _skipped, (long)(time.TotalSeconds * TimestampFrequency));

    /// <summary>A backend's slow work. The real part is long enough for the ingress to review its open requests.</summary>
    public Task WorkAsync(int seconds)
    {
        Skip(TimeSpan.FromSeconds(seconds));
        return Task.Delay(TimeSpan.FromMilliseconds(140));
    }

    public override long GetTimestamp() => base.GetTimestamp() + Interlocked.Read(ref _skipped);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        period == TimeSpan.FromSeconds(10)
            ? base.CreateTimer(callback, state, dueTime / 100, period / 100)
            : base.CreateTimer(callback, state, dueTime, period);
}
