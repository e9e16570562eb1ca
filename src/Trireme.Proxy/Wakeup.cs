using System.Threading.Channels;

namespace Trireme.Proxy;

/// <summary>Lets a loop sleep until there is something to do. Many calls while it works wake it once.</summary>
internal sealed class Wakeup(TimeProvider time)
{
    private readonly Channel<bool> _calls = Channel.CreateBounded<bool>(1);

    public void Call() => _calls.Writer.TryWrite(true);

    /// <summary>Returns at the next call, or one since the last return, or after so long.</summary>
    public async Task WaitAsync(TimeSpan atMost, CancellationToken cancellationToken)
    {
        using var timer = time.CreateTimer(_ => Call(), null, atMost, Timeout.InfiniteTimeSpan);
        await _calls.Reader.ReadAsync(cancellationToken);
    }
}
