using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>
/// Keeps the list of the store's members on disk, and this machine's own member right: it is promoted when a join was interrupted before
/// that, and updated when the machine has come back with another address.
/// </summary>
internal sealed class EtcdMemberWatch(MachineDirectory directory, EndpointBook endpoints, Func<MachineConfig> config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_timingInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_intervalUntilSeen = TimeSpan.FromSeconds(1);

    private long? _measured;
    private IReadOnlyList<EtcdMember>? _confirmed;

    /// <summary>Sends changes of the members through the disruption gate, with their cause.</summary>
    public required Func<IEtcdMembers, string, IEtcdMembers> Guard { get; init; }

    /// <summary>Records an automatic action, its cause and its outcome.</summary>
    public required Action<string, string, string> Record { get; init; }

    /// <summary>The members at the last look; null when the store did not say.</summary>
    public IReadOnlyList<EtcdMember>? Members { get; private set; }

    /// <summary>The members for reports: a lost quorum shows only after a <see cref="QuorumSurvey"/>.</summary>
    public IReadOnlyList<EtcdMember>? Confirmed => Members is { } members && Quorum.Of(members).IsHeld ? members : _confirmed;

    /// <summary>Raised when the list of members, or the timing that follows from it, has changed.</summary>
    public event Action? Changed;

    /// <summary>Raised when the cluster goes on with another store: this machine's member has to end.</summary>
    public event Action? Superseded;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var confirming = Task.CompletedTask;
        while (!cancellationToken.IsCancellationRequested)
        {
            var seen = false;
            if (config().StandsBy || (config().EtcdMember.Length > 0 && Directory.Exists(directory.Etcd)))
            {
                try
                {
                    var steady = await ListIfSteadyAsync(cancellationToken);
                    if (steady is null)
                    {
                        await LookForSuccessorAsync(cancellationToken);
                    }

                    using var members = EtcdMembers.Connect(directory, endpoints.Known.Members(config().AdvertiseAddress), time);
                    seen = await LookAsync(members, steady ?? await members.ListAsync(cancellationToken), MachineRecord.Of(directory, config()), cancellationToken);
                    await MeasureAsync(cancellationToken);
                }
                catch (Exception e) when (e is MembershipException or IOException or System.Security.Cryptography.CryptographicException)
                {
                    Members = null;
                    logger.LogDebug("Failed to list etcd members: {Reason}", e.Message);
                }

                // Beside the loop, so that repairs do not wait for it.
                if (confirming.IsCompleted)
                {
                    await confirming;
                    confirming = ConfirmAsync(cancellationToken);
                }
            }

            await Polling.NextAsync(seen ? s_interval : s_intervalUntilSeen, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await confirming;
    }

    /// <summary>Whether the same voters are all healthy, and none can belong to a restored etcd cluster.</summary>
    internal static bool IsSteady(IReadOnlyList<EtcdMember> before, IReadOnlyList<EtcdMember> now) =>
        now.Count > 0
        && now.Count == before.Count
        && now.All(m => m is { IsLearner: false, IsHealthy: true, Status: not null })
        && now.All(m => before.Any(b => b.Id == m.Id && b.PeerUrls.SequenceEqual(m.PeerUrls) && b.ClientUrls.SequenceEqual(m.ClientUrls)))
        && now.Max(m => m.Status!.Revision) - now.Min(m => m.Status!.Revision) < StoreSuccession.Margin;

    // While nothing changes, the local member's list and one status of each member replace ten calls.
    private async Task<IReadOnlyList<EtcdMember>?> ListIfSteadyAsync(CancellationToken cancellationToken)
    {
        if (Members is not { } before || !IsSteady(before, before) || config().StandsBy || File.Exists(directory.EtcdSuperseded))
        {
            return null;
        }

        try
        {
            using var own = EtcdMembers.Connect(directory, [EtcdAddresses.ClientUrl(config().AdvertiseAddress)], time);
            var now = await own.ListAsKnownAsync(cancellationToken);
            return IsSteady(before, now) ? now : null;
        }
        catch (MembershipException)
        {
            return null;
        }
    }

    private async Task ConfirmAsync(CancellationToken cancellationToken)
    {
        try
        {
            _confirmed = Members is { } members && Quorum.Of(members).IsHeld
                ? members
                : await QuorumSurvey.ListAsync(
                    EtcdMembers.Options(directory, endpoints.Known.Members(config().AdvertiseAddress)), QuorumSurvey.DefaultTimeout, time, cancellationToken);
        }
        catch (Exception e) when (e is OperationCanceledException || ExpectedFailure.Is(e))
        {
            _confirmed = null;
        }
    }

    /// <summary>Notes it when another store has taken the place of this machine's. Asked before the member starts too: with others that come back it would be a second cluster.</summary>
    public async Task LookForSuccessorAsync(CancellationToken cancellationToken)
    {
        var known = endpoints.Known.Members(config().AdvertiseAddress);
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
        if (await StoreSuccession.FindAsync(directory, client, known[0], known, time, cancellationToken) is { } successor)
        {
            PrivateFile.Write(directory.EtcdSuperseded, successor.Host, durable: true);
            Record("StopMember", $"a restored etcd cluster runs at {successor.Host}", "stopped, with its data kept");
            logger.LogError("The cluster was restored to a new etcd cluster at {Successor}: stopping the local member. Run 'trireme etcd join' to join the restored cluster", successor.Host);
            Superseded?.Invoke();
        }
    }

    private async Task<bool> LookAsync(IEtcdMembers members, IReadOnlyList<EtcdMember> list, MachineRecord machine, CancellationToken cancellationToken)
    {
        Members = list;
        Remember([.. list.Where(m => !m.IsLearner).SelectMany(m => m.ClientUrls).Select(u => u.GetLeftPart(UriPartial.Authority)).Order(StringComparer.Ordinal)]);

        if (list.Any(m => machine.Owns(m) && !m.IsLearner))
        {
            MemberData.Promise(directory);
        }

        // Only what concerns the own member, and only if it is there: a machine whose member was removed must not push itself back in.
        if (list.Any(machine.Owns))
        {
            await new MembershipExecutor(Guard(members, "maintenance of the local etcd member"), time, logger).StepAsync(list, [machine], cancellationToken);
        }

        if (config().Role == MachineRole.Witness && MembershipPlanner.HeirOf(list.FirstOrDefault(machine.Owns), list) is { } heir)
        {
            try
            {
                await Guard(members, "a witness should not be the leader").MoveLeaderAsync(heir.Id, cancellationToken);
                logger.LogInformation("etcd member {Name} is now the leader: a witness may have a slow disk, which would delay every write", heir.Name);
            }
            catch (MembershipException e) when (e.IsTransient)
            {
                // The member list is still good, and the next look asks again.
                logger.LogDebug("Failed to transfer etcd leadership away from this witness: {Reason}", e.Message);
            }
        }

        return list.Count > 0;
    }

    private async Task MeasureAsync(CancellationToken cancellationToken)
    {
        if (_measured is { } last && time.GetElapsedTime(last) < s_timingInterval)
        {
            return;
        }

        _measured = time.GetTimestamp();
        var timing = await StoreTiming.MeasureAsync(directory, endpoints.Known.EtcdServers.Select(e => new Uri(e)), time, cancellationToken);
        if (timing != (endpoints.Known.StoreTiming ?? StoreTiming.Least))
        {
            endpoints.Change(known => known with { StoreTiming = timing });
            logger.LogWarning("Disk or network latency changed: the etcd election timeout will be {Election} ms after the member restarts", timing.ElectionMilliseconds);
            Changed?.Invoke();
        }
    }

    private void Remember(List<string> urls)
    {
        if (urls.Count > 0 && !endpoints.Known.EtcdServers.SequenceEqual(urls))
        {
            endpoints.Change(known => known with { EtcdServers = urls });
            _measured = null;
            logger.LogInformation("etcd members are now {Members}", string.Join(", ", urls));
            Changed?.Invoke();
        }
    }
}
