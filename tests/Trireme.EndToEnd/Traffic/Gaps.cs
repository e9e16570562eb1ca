namespace Trireme.EndToEnd.Traffic;

/// <summary>The longest time between two successes. Thread-safe.</summary>
internal sealed class Gaps(TimeProvider time)
{
    private readonly Lock _lock = new();
    private long _last = time.GetTimestamp();
    private TimeSpan _longest;
    private int _successes;

    public void Succeeded()
    {
        lock (_lock)
        {
            (_longest, _last) = (Longest(), time.GetTimestamp());
            _successes++;
        }
    }

    /// <summary>The longest since the last call, one that is still open included.</summary>
    public TimeSpan Take()
    {
        lock (_lock)
        {
            (var longest, _longest) = (Longest(), TimeSpan.Zero);
            return longest;
        }
    }

    /// <summary>As <see cref="Take"/>, but follows an open gap to its end, and fails if the longest reaches the bound.</summary>
    /// <param name="what">Names the requests in a failure.</param>
    /// <param name="bound">The shortest gap that fails.</param>
    /// <param name="client">The loop that reports successes. Its own failure is rethrown.</param>
    public async Task<TimeSpan> CheckAsync(string what, TimeSpan bound, Task client)
    {
        // The next success may be the answer to an earlier request.
        var target = Volatile.Read(ref _successes) + 2;
        await LabFixture.EventuallyAsync(what, bound + LabFaults.Deadline, async () =>
        {
            await (client.IsFaulted ? client : Task.CompletedTask);
            lock (_lock)
            {
                return (_successes >= target || Longest() >= bound, "no success");
            }
        });
        var longest = Take();
        Assert.True(longest < bound, $"{what}: no success for {longest}");
        return longest;
    }

    private TimeSpan Longest() => time.GetElapsedTime(_last) is var open && open > _longest ? open : _longest;
}
