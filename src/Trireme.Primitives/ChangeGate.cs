namespace Trireme.Primitives;

/// <summary>Lets one loop skip its rounds while their inputs stay the same. Not thread-safe.</summary>
/// <remarks>
/// The inputs are cheap signs of change, such as a watch's state or a <see cref="FileStamp"/>. They only decide whether
/// a round runs, and the round reads for itself what it acts on.
/// </remarks>
/// <param name="resync">The longest time without a round, which bounds what the inputs can hide.</param>
/// <param name="time">The clock.</param>
public sealed class ChangeGate(TimeSpan resync, TimeProvider time)
{
    private object?[] _inputs = [];
    private long? _settledAt;

    /// <summary>Whether a recent round settled with equal inputs. A null input is unknown, and equals nothing.</summary>
    public bool IsUnchanged(params object?[] inputs)
    {
        var isRecent = _settledAt is { } settled && time.GetElapsedTime(settled) < resync;
        if (isRecent && Array.IndexOf(inputs, null) < 0 && Enumerable.SequenceEqual(inputs, _inputs))
        {
            return true;
        }

        (_inputs, _settledAt) = (inputs, null);
        return false;
    }

    /// <summary>Records that the round left nothing to do. Rounds repeat until one calls this.</summary>
    public void Settle() => _settledAt = time.GetTimestamp();
}
