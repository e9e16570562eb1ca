using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;

namespace Trireme.Cluster.Membership;

/// <summary>
/// Keeps the list of the store's members on disk, and this machine's own member right: it is promoted when a join was interrupted before
/// that, and updated when the machine has come back with another address.
/// </summary>
internal sealed class EtcdMemberWatch(MachineDirectory directory, EndpointBook endpoints, MachineConfig config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_intervalUntilSeen = TimeSpan.FromSeconds(1);

    /// <summary>Raised when the list of members has changed.</summary>
    public event Action? Changed;

    /// <summary>Raised when the cluster goes on with another store: this machine's member has to end.</summary>
    public event Action? Superseded;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var machine = new MachineRecord(MachineIdentity.ReadId(directory), EtcdAddresses.PeerUrl(config.AdvertiseAddress));
        while (!cancellationToken.IsCancellationRequested)
        {
            var seen = false;
            if (config.EtcdMember.Length > 0 && Directory.Exists(directory.Etcd))
            {
                try
                {
                    await LookForSuccessorAsync(cancellationToken);
                    using var members = EtcdMembers.Connect(directory, config.AdvertiseAddress, time);
                    seen = await LookAsync(members, machine, cancellationToken);
                }
                catch (Exception e) when (e is MembershipException or IOException or System.Security.Cryptography.CryptographicException)
                {
                    logger.LogDebug("The store's members are not known now: {Reason}", e.Message);
                }
            }

            await Task.Delay(seen ? s_interval : s_intervalUntilSeen, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Notes it when another store has taken the place of this machine's. Asked before the member starts too: with others that come back it would be a second cluster.</summary>
    public async Task LookForSuccessorAsync(CancellationToken cancellationToken)
    {
        var known = endpoints.Known.Members(config.AdvertiseAddress);
        if (File.Exists(directory.EtcdSuperseded))
        {
            // Who noted it may have been killed before he could end the member.
            Superseded?.Invoke();
            return;
        }

        if (known.Count == 1)
        {
            return;
        }

        using var client = EtcdMembers.CreateClient(directory, known, time);
        if (await StoreSuccession.FindAsync(directory, client, known[0], known, cancellationToken) is { } successor)
        {
            PrivateFile.Write(directory.EtcdSuperseded, successor.Host, durable: true);
            logger.LogError("The cluster was restored and goes on with another store at {Successor}: this machine's member ends. 'trireme phase etcd-join' lets it join that one", successor.Host);
            Superseded?.Invoke();
        }
    }

    private async Task<bool> LookAsync(IEtcdMembers members, MachineRecord machine, CancellationToken cancellationToken)
    {
        var list = await members.ListAsync(cancellationToken);
        Remember([.. list.Where(m => !m.IsLearner).SelectMany(m => m.ClientUrls).Select(u => u.GetLeftPart(UriPartial.Authority)).Order(StringComparer.Ordinal)]);

        if (list.Any(m => machine.Owns(m) && !m.IsLearner))
        {
            MemberData.Promise(directory);
        }

        // Only what concerns the own member, and only if it is there: a machine whose member was removed must not push itself back in.
        if (list.Any(machine.Owns))
        {
            await new MembershipExecutor(members, time, logger).StepAsync(list, [machine], cancellationToken);
        }

        if (config.Role == MachineRole.Witness && WitnessHeir(list, machine) is { } heir)
        {
            await members.MoveLeaderAsync(heir.Id, cancellationToken);
            logger.LogInformation("Store member {Name} leads from now on: this witness may have a slow disk, and every write would wait for it", heir.Name);
        }

        return list.Count > 0;
    }

    /// <summary>Who is to lead instead of a witness; null when it does not lead, or nobody else can.</summary>
    internal static EtcdMember? WitnessHeir(IReadOnlyList<EtcdMember> members, MachineRecord witness) =>
        members.Any(m => witness.Owns(m) && m.Status?.IsLeader == true) ? members.FirstOrDefault(m => m is { IsLearner: false, IsHealthy: true } && !witness.Owns(m)) : null;

    private void Remember(List<string> urls)
    {
        if (urls.Count > 0 && !endpoints.Known.EtcdServers.SequenceEqual(urls))
        {
            endpoints.Change(known => known with { EtcdServers = urls });
            logger.LogInformation("Store members are now {Members}", string.Join(", ", urls));
            Changed?.Invoke();
        }
    }
}
