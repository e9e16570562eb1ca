using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Membership;

/// <summary>Takes a member out of the store for good: that of a machine that leaves, or one that is lost.</summary>
internal sealed class MemberRemoval(IEtcdMembers members, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(15);

    /// <summary>Removes a machine's member, as soon as that costs no quorum.</summary>
    /// <returns>The members that are left; the machine's own is still among them when it is the last.</returns>
    /// <exception cref="PhaseException">The others could not go on without it, or the store does not answer; it is still a member.</exception>
    public async Task<IReadOnlyList<EtcdMember>> RunAsync(MachineRecord machine, Action<string> say, CancellationToken cancellationToken)
    {
        var reason = "etcd is not responding";
        using var timeout = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var executor = new MembershipExecutor(members, time, logger)
        {
            Progress = text =>
            {
                reason = text;
                say(text);
            },
        };
        try
        {
            return await executor.RemoveAsync(machine, either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PhaseException($"Cannot remove the etcd member: {reason}. Bring the other servers back first");
        }
        catch (MembershipException e)
        {
            throw new PhaseException($"etcd refused to remove the member: {e.Message}. Bring the other servers back first", e);
        }
    }

    /// <summary>Whether a machine or member of this name is in the store.</summary>
    /// <exception cref="PhaseException">The store does not answer.</exception>
    public async Task<bool> IsMemberAsync(string name, CancellationToken cancellationToken) => (await ListAsync(cancellationToken)).Any(m => IsCalled(m, name));

    /// <summary>Removes a member that is lost.</summary>
    /// <param name="name">Name of the member or of its machine, its number in hexadecimal digits, or its host; of a member that never started only the last two are known.</param>
    /// <param name="own">Id of this machine, whose member is not lost.</param>
    /// <param name="say">Is told what is being waited for.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The member that is gone.</returns>
    /// <exception cref="PhaseException">There is no such member or more than one, it lives, or the others could not go on without it.</exception>
    public async Task<EtcdMember> RemoveLostAsync(string name, string own, Action<string> say, CancellationToken cancellationToken)
    {
        var list = await ListAsync(cancellationToken);
        var found = list.Where(m => IsCalled(m, name)).ToList();
        if (found is not [var member])
        {
            throw new PhaseException(found.Count == 0
                ? $"etcd has no member {name}: specify one of {string.Join(", ", list.Select(m => m.Describe()))}"
                : $"{name} matches {found.Count} members: specify a member ID ({string.Join(", ", found.Select(m => m.Number))})");
        }

        if (member.IsHealthy || MemberName.MachineIdOf(member.Name) == MemberName.Shorten(own))
        {
            throw new PhaseException($"etcd member {member.Describe()} is still running: run 'trireme reset' on its machine to remove it");
        }

        if (member.IsStarted && MemberName.MachineIdOf(member.Name).Length == 0)
        {
            throw new PhaseException($"etcd member {member.Name} is not managed by Trireme: remove it with etcdctl");
        }

        await RunAsync(MachineRecord.Leaving(member), say, cancellationToken);
        return member;
    }

    private async Task<IReadOnlyList<EtcdMember>> ListAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReadinessWait.ForCommand(time).ReadAsync(members.ListAsync, cancellationToken);
        }
        catch (MembershipException e)
        {
            throw new PhaseException($"Failed to list etcd members: {e.Message}. Bring the other servers back first", e);
        }
    }

    private static bool IsCalled(EtcdMember member, string name) =>
        member.Name == name || member.Number == name || member.PeerUrls.Any(u => u.IdnHost == name) || (member.IsStarted && MemberName.MachineNameOf(member.Name) == name);
}
