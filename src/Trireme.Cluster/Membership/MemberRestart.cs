namespace Trireme.Cluster.Membership;

/// <summary>Restarts this machine's store member so that clients notice as little as possible: another leads before it goes, and the next machine may follow when it is back.</summary>
internal static class MemberRestart
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    /// <summary>Restarts it, if all others are well.</summary>
    /// <param name="members">The store's members.</param>
    /// <param name="machine">This machine.</param>
    /// <param name="restart">Ends the process and starts it again.</param>
    /// <param name="time">Clock of the waiting.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <returns>Null when it runs again; else why it was left alone.</returns>
    /// <exception cref="MembershipException">It does not come back, or the store cannot be asked.</exception>
    public static async Task<string?> RunAsync(IEtcdMembers members, MachineRecord machine, Func<CancellationToken, Task> restart, TimeProvider time, CancellationToken cancellationToken)
    {
        var list = await members.ListAsync(cancellationToken);
        if (list.FirstOrDefault(m => !m.IsHealthy && !machine.Owns(m)) is { } absent)
        {
            return $"store member {absent.Describe()} does not answer";
        }

        if (MembershipPlanner.HeirOf(list.FirstOrDefault(machine.Owns), list) is { } heir)
        {
            await members.MoveLeaderAsync(heir.Id, cancellationToken);
        }

        await restart(cancellationToken);
        var start = time.GetTimestamp();
        while (!await IsBackAsync(members, machine, cancellationToken))
        {
            if (time.GetElapsedTime(start) > s_patience)
            {
                throw new MembershipException("This machine's store member is not healthy after its restart", isTransient: true);
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }

        return null;
    }

    private static async Task<bool> IsBackAsync(IEtcdMembers members, MachineRecord machine, CancellationToken cancellationToken)
    {
        try
        {
            return (await members.ListAsync(cancellationToken)).Any(m => machine.Owns(m) && m.IsHealthy);
        }
        catch (MembershipException e) when (e.IsTransient)
        {
            return false; // the only member, or one of two
        }
    }
}
