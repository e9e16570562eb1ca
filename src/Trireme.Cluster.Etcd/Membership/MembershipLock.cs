using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>Keeps a supervisor from joining etcd while a command takes the same machine out of it.</summary>
/// <remarks>A member that is added after the removal never starts, and blocks the next join.</remarks>
internal static class MembershipLock
{
    private const int WouldBlock = 11;

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(100);

    /// <returns>Null if the machine is leaving or has left, or if another join is running.</returns>
    public static IDisposable? TryAcquireForJoin(MachineDirectory directory)
    {
        var held = TryAcquire(directory);
        if (held is not null && HasLeft(directory))
        {
            held.Dispose();
            return null;
        }

        return held;
    }

    /// <returns>Null if a running join did not end in time.</returns>
    public static async Task<IDisposable?> AcquireForLeaveAsync(
        MachineDirectory directory,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var start = time.GetTimestamp();
        while (time.GetElapsedTime(start) < s_timeout)
        {
            if (TryAcquire(directory) is { } held)
            {
                return held;
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }

        return null;
    }

    // From disk, because the supervisor's copy may predate the command.
    private static bool HasLeft(MachineDirectory directory)
    {
        try
        {
            return MachineConfig.TryLoad(directory) is { StandsBy: false, EtcdMember: "" };
        }
        catch (Exception error) when (error is ConfigurationException or IOException)
        {
            // The join reads the same files and reports the error.
            return false;
        }
    }

    private static Stream? TryAcquire(MachineDirectory directory)
    {
        try
        {
            return PrivateFile.Lock(Path.Combine(directory.Run, "membership.lock"));
        }
        catch (DirectoryNotFoundException)
        {
            // No supervisor has run since the machine booted.
            return Stream.Null;
        }
        catch (IOException error) when (error.HResult == WouldBlock)
        {
            return null;
        }
    }
}
