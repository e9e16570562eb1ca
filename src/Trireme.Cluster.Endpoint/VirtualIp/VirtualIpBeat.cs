using Trireme.Cluster.Balancing;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Decides whether this machine may hold the virtual IP, on every tick and when an API server's health changes.</summary>
/// <remarks>
/// While no other machine can serve better, keepalived may hold the address; it reads this from a file. When no API server is ready and one is out of reach, keepalived
/// lets go, for that one may be ready on the other side of a partition. If it is not, the address is still worth something: servers without a quorum answer reads, and
/// services behind node ports need no API server at all. So the machine answers to the address in silence: clients whose holder is gone find it by asking twice,
/// and clients of a holder that lives stay with it.
/// </remarks>
internal sealed class VirtualIpBeat(string path, BackendPool pool, SilentAddress silent, KeepalivedWatchdog watchdog, Func<bool> hasSuccessor, TimeProvider time)
{
    // Anything but 0 is a failure to keepalived.
    private const string Eligible = "0";
    private const string Failed = "1";

    private static readonly TimeSpan s_unreadyInterval = TimeSpan.FromMilliseconds(500);

    // A server that is away for the time of a probe moves nothing.
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(1);

    // Until a new supervisor has heard of the API servers, what the last one said holds. It is believed for so long without a beat.
    private static readonly TimeSpan s_takeover = TimeSpan.FromSeconds(3);

    /// <summary>Whether another server should hold the address although this one reaches the API.</summary>
    public Func<bool> ShouldYield { get; init; } = static () => false;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var wakeup = new Wakeup(time);
        pool.HealthChanged += wakeup.Call;
        try
        {
            await BeatAsync(wakeup, cancellationToken);
        }
        finally
        {
            pool.HealthChanged -= wakeup.Call;
        }

        // Another program takes this one's place, and clients keep their connections: the address stays with them.
        if (hasSuccessor())
        {
            watchdog.HandOver();
        }
        else
        {
            PrivateFile.Ensure(path, Failed);
        }

        await silent.RemoveAsync(CancellationToken.None);
    }

    private async Task BeatAsync(Wakeup wakeup, CancellationToken cancellationToken)
    {
        long? unready = null;
        var start = time.GetTimestamp();
        await silent.RemoveAsync(cancellationToken);
        while (!cancellationToken.IsCancellationRequested)
        {
            var ready = pool.IsAsGoodAsAny && !ShouldYield();
            if (ready || time.GetElapsedTime(start) >= s_takeover)
            {
                Tell(ready);
                unready = ready ? null : unready ?? time.GetTimestamp();
                if (unready is { } since && time.GetElapsedTime(since) > s_patience)
                {
                    await silent.AddAsync(cancellationToken);
                }
                else if (unready is null)
                {
                    await silent.RemoveAsync(cancellationToken);
                }
            }

            var interval = Polling.Align(ready ? Polling.Tick : s_unreadyInterval);
            await wakeup.WaitAsync(interval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void Tell(bool ready)
    {
        var state = watchdog.Feed();
        var value = ready && state != WatchdogState.Missing ? Eligible : Failed;
        if (state == WatchdogState.Starting)
        {
            // A keepalived that the previous release started checks the age of the file until it has reloaded.
            PrivateFile.Write(path, value);
        }
        else
        {
            PrivateFile.Ensure(path, value);
        }
    }
}
