using System.Threading.Channels;

namespace Trireme.Primitives;

/// <summary>Lets one loop sleep until there is something to do. Many calls while it works wake it once.</summary>
public sealed class Wakeup(TimeProvider time)
{
    private readonly Channel<bool> _calls = Channel.CreateBounded<bool>(1);

    /// <summary>Wakes the loop, or keeps it from falling asleep. Never waits; for any thread.</summary>
    public void Call() => _calls.Writer.TryWrite(true);

    /// <summary>Returns at the next call, or one since the last return, or after so long.</summary>
    /// <param name="atMost">Not negative, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="cancellationToken">Ends the wait with an <see cref="OperationCanceledException"/>.</param>
    public async Task WaitAsync(TimeSpan atMost, CancellationToken cancellationToken)
    {
        await using var timer = time.CreateTimer(_ => Call(), null, atMost, Timeout.InfiniteTimeSpan);
        await _calls.Reader.ReadAsync(cancellationToken);
    }
}
