using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Membership;

/// <summary>Decides whether a member may be given the binaries of another etcd minor version.</summary>
public static class EtcdVersionChange
{
    /// <summary>Asks the running members, since installed binaries may not have been started yet.</summary>
    /// <exception cref="PhaseException">The change is not safe now.</exception>
    public static async Task CheckAsync(
        Version target,
        MachineDirectory directory,
        MachineConfig? config,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        if (config is null || !MemberData.IsPresent(directory))
        {
            return;
        }

        // A member that has lost its binary cannot answer until it gets one.
        if (new EngineChoice(config.Engines, EngineFolder.Of(config)).VersionOf(Engine.Etcd) is null)
        {
            return;
        }

        using var members = EtcdMembers.Connect(directory, config.AdvertiseAddress, time);
        var list = await ReadinessWait.ForCommand(time).ListMembersAsync(members, cancellationToken);
        if (WhyNot(target, list) is { } reason)
        {
            throw new PhaseException(reason);
        }
    }

    internal static string? WhyNot(Version target, IReadOnlyList<EtcdMember> members)
    {
        foreach (var member in members)
        {
            if (PackageVersion.Upstream(member.Status?.Version ?? "") is not { } running)
            {
                return $"The etcd member {member.Name} does not answer: all must run before changing to etcd {target}";
            }

            // Upgrading from an earlier 3.5 can bring back removed members.
            if (running < Engine.Etcd.Minimum)
            {
                return $"The etcd member {member.Name} runs {running}: update it to {Engine.Etcd.Minimum} or a later "
                    + $"patch release before changing to etcd {target}";
            }
        }

        return StoreVersions.WhyNot(target, members);
    }
}
