using System.Threading.Channels;

namespace Trireme.Ingress.Watching;

/// <summary>Wakes one loop. However often it was rung meanwhile, that is one round.</summary>
internal sealed class Bell(TimeProvider time)
{
    private readonly Channel<bool> _rung = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    public void Ring() => _rung.Writer.TryWrite(true);

    /// <summary>Returns when it has rung, or after so long.</summary>
    public async Task WaitAsync(TimeSpan longest, CancellationToken cancellationToken)
    {
        await using var timer = time.CreateTimer(_ => Ring(), null, longest, Timeout.InfiniteTimeSpan);
        await _rung.Reader.ReadAsync(cancellationToken);
    }
}
