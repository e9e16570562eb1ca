using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Datastore;

/// <summary>
/// Has this machine's etcd member rejoin when its data is damaged: when it does not start for that reason
/// (<see cref="MemberDamage"/>), or differs from the majority (<see cref="StoreComparison"/>). The rejoin itself
/// discards nothing unless a majority agrees on other data (<see cref="JoinChecks"/>).
/// </summary>
internal sealed class MemberHealing(
    MachineDirectory directory,
    EndpointBook endpoints,
    Func<MachineConfig> config,
    Func<IReadOnlyList<string>> program,
    IEventRecorder? events,
    TimeProvider time,
    ILogger logger
)
{
    // Each comparison reads the databases of all members.
    private static readonly TimeSpan s_interval = TimeSpan.FromHours(6);
    private static readonly TimeSpan s_first = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_secondLook = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_requestPoll = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_statusPoll = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_interruptionPoll = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_startTimeout = TimeSpan.FromMinutes(1);

    // A disk that damages one copy after the other is not sent the whole database without end.
    private static readonly TimeSpan s_afterHealing = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_afterFailure = TimeSpan.FromMinutes(1);

    private long? _healedAt;
    private volatile int _restarts;

    /// <summary>Turns etcd's start-up comparison with its peers on or off for the following starts.</summary>
    public Action<bool> SetStartupCheck { get; init; } = static _ => { };

    /// <summary>How often the member started without that comparison. Each time, it is compared afterwards.</summary>
    public Func<int> UncheckedStarts { get; init; } = static () => 0;

    private bool IsResting => _healedAt is { } since && time.GetElapsedTime(since) < s_afterHealing;

    private Uri OwnUrl => EtcdAddresses.ClientUrl(config().AdvertiseAddress);

    private string Log => directory.LogOf(MachineComponents.Etcd);

    /// <summary>Watches the member's starts, until cancelled.</summary>
    /// <param name="member">Its state; null while the machine has none.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task WatchStartsAsync(Func<ComponentStatus?> member, CancellationToken cancellationToken)
    {
        var (restarts, from, hadSign) = (-1, MemberDamage.EndOf(Log), false);
        var polledAt = time.GetTimestamp();
        var isStable = false;
        while (true)
        {
            await Polling.NextAsync(isStable ? Polling.Tick : s_statusPoll, time, cancellationToken);
            var status = member();
            isStable = status is { State: ComponentStatus.Running } && time.GetUtcNow() - status.Since > s_startTimeout;
            _restarts = (status?.Restarts ?? 0) + UncheckedStarts();
            if (status is { State: ComponentStatus.BackOff } failed && failed.Restarts != restarts)
            {
                // Twice in a row: one crash may be chance, and its log may hold old complaints.
                var sign = MemberDamage.SignIn(Log, from);
                var isConfirmed = sign is not null && hadSign;
                if (isConfirmed && !await RepairStartAsync(sign!, from, cancellationToken))
                {
                    await Task.Delay(s_afterFailure, time, cancellationToken);
                }

                (restarts, from, hadSign) = (
                    failed.Restarts,
                    MemberDamage.EndOf(Log),
                    sign is not null && !isConfirmed
                );
            }

            if (time.GetElapsedTime(polledAt) >= s_interruptionPoll)
            {
                // Also while resting: the cluster has a voter less until it is finished.
                if (
                    MemberData.IsRejoinInterrupted(directory)
                    && !await RejoinAsync("was interrupted while rejoining", cancellationToken)
                )
                {
                    await Task.Delay(s_afterFailure, time, cancellationToken);
                }

                polledAt = time.GetTimestamp();
            }
        }
    }

    /// <summary>Compares the member with the others periodically, on request and after a restart.</summary>
    /// <remarks>etcd's own start-up check skips peers that are down or have compacted since.</remarks>
    public async Task CompareAsync(CancellationToken cancellationToken)
    {
        var (comparedAt, pause) = (time.GetTimestamp(), s_first);
        var retries = new Backoff(s_requestPoll, s_afterHealing);
        string? served = null;
        const int PollsPerRead = 3;
        var (restarts, mayRequest, polls) = (0, true, 0);
        Storage.Etcd.EtcdOptions? options;
        while ((options = await TryAsync(() => Task.FromResult(EtcdMembers.Options(directory, [OwnUrl])))) is null)
        {
            // A joining machine has no certificate yet.
            await Polling.NextAsync(s_requestPoll, time, cancellationToken);
        }

        // Kept open, because a new client first probes the member.
        await using var store = new Storage.Etcd.EtcdStore(options, time);
        while (true)
        {
            await Polling.NextAsync(s_requestPoll, time, cancellationToken);
            if (!MemberData.IsPresent(directory) || File.Exists(directory.EtcdRejoining))
            {
                continue;
            }

            var hasRestarted = restarts != _restarts;
            var isDue = hasRestarted || time.GetElapsedTime(comparedAt) >= pause;
            if (!isDue && ++polls % PollsPerRead != 0)
            {
                continue;
            }

            var request = await TryAsync(() => ComparisonRequest.LatestAsync(store, cancellationToken)) ?? served;
            var isNews = request != served || hasRestarted;
            if (isNews || time.GetElapsedTime(comparedAt) >= pause)
            {
                if (isNews || pause == s_interval)
                {
                    // A request is never answered with another, or the supervisors would keep each other busy.
                    (restarts, mayRequest) = (_restarts, request == served);
                    retries.Reset();
                }

                var isSettled = await TryAsync(() => LookAsync(mayRequest, cancellationToken));
                (served, comparedAt, pause) = (request, time.GetTimestamp(), isSettled ? s_interval : retries.Next());
            }
        }
    }

    private async Task<bool> LookAsync(bool mayRequest, CancellationToken cancellationToken)
    {
        // The others need not read their databases for a member that is down.
        if (!await HasLeaderAsync(cancellationToken))
        {
            return false;
        }

        var first = await HashesAsync(null, cancellationToken);
        if (StoreComparison.Judge(first, OwnUrl) == StoreAgreement.Agrees)
        {
            return !(first.Differ && mayRequest) || await RequestComparisonOnceStartedAsync(cancellationToken);
        }

        // A real difference is there the next time too.
        await Task.Delay(s_secondLook, time, cancellationToken);
        var hashes = await HashesAsync(null, cancellationToken);
        switch (StoreComparison.Judge(hashes, OwnUrl))
        {
            case StoreAgreement.Damaged:
                return await HealAsync($"differs from the majority ({hashes.Describe()})", cancellationToken);
            case StoreAgreement.Disputed:
                Say(
                    $"the etcd members differ and no majority agrees ({hashes.Describe()}), so all keep their data: "
                        + "start the missing members, or see 'trireme snapshot verify' and 'trireme restore --replace'"
                );
                return false;
            default:
                return true;
        }
    }

    private async Task<bool> RepairStartAsync(string sign, long logOffset, CancellationToken cancellationToken)
    {
        if (
            sign == MemberDamage.Inconsistency
            && await TryAsync(() => HashesAsync(OwnUrl, cancellationToken))
                is not { Differ: false, Majority.Count: > 0 }
        )
        {
            return await StartForComparisonAsync(logOffset, cancellationToken);
        }

        return await HealAsync($"cannot start because its data is damaged ({sign})", cancellationToken);
    }

    // The others do not agree among themselves, so this member may be the good one, and its hash is needed to tell.
    private async Task<bool> StartForComparisonAsync(long logOffset, CancellationToken cancellationToken)
    {
        const string Cause =
            "etcd's start-up check found a difference, and the other voters do not outvote this member";
        logger.LogWarning(
            "{Cause}: starting it with its data and without the check, then comparing all members",
            Cause
        );
        await TryAsync(() => ReplaceSuspectLeaderAsync(logOffset, cancellationToken));
        var isRequested = false;
        SetStartupCheck(false);
        try
        {
            for (var start = time.GetTimestamp(); !isRequested && time.GetElapsedTime(start) < s_startTimeout; )
            {
                await Polling.NextAsync(s_statusPoll, time, cancellationToken);
                isRequested = await TryAsync(() => RequestComparisonOnceStartedAsync(cancellationToken));
            }
        }
        finally
        {
            SetStartupCheck(true);
        }

        new ActionJournal(directory, time).Record(
            "CompareMembers",
            config().Name,
            Cause,
            isRequested ? "started with its own data" : "did not start"
        );
        return isRequested;
    }

    // A member that has fallen far behind is sent the leader's whole database, corrupted or not.
    private async Task<bool> ReplaceSuspectLeaderAsync(long logOffset, CancellationToken cancellationToken)
    {
        using var members = DisruptionGate
            .Of(directory, config(), time, logger, isAutomatic: true)
            .Guard(
                EtcdMembers.Connect(directory, config().AdvertiseAddress, time),
                "the leader's data differs from a restarting member's"
            );
        var voters = (await members.ListAsync(cancellationToken))
            .Where(m => m is { IsLearner: false, IsHealthy: true })
            .ToList();
        var suspects = voters.FindAll(m => m.PeerUrls.Any(url => MemberDamage.DiffersFrom(Log, logOffset, url)));
        if (
            !suspects.Exists(m => m.Status?.IsLeader == true)
            || voters.Except(suspects).FirstOrDefault() is not { } heir
        )
        {
            return false;
        }

        await members.MoveLeaderAsync(heir.Id, cancellationToken);
        return true;
    }

    private async Task<bool> HasLeaderAsync(CancellationToken cancellationToken)
    {
        using var client = EtcdMembers.CreateClient(directory, [OwnUrl], time);
        return (await client.StatusAsync(OwnUrl, cancellationToken)).Leader is not null;
    }

    private async Task<bool> RequestComparisonOnceStartedAsync(CancellationToken cancellationToken)
    {
        if (!await HasLeaderAsync(cancellationToken))
        {
            return false;
        }

        await using var store = EtcdMembers.OpenStore(directory, config().AdvertiseAddress, time);
        await ComparisonRequest.SendAsync(store, cancellationToken);
        return true;
    }

    private async Task<VoterHashes> HashesAsync(Uri? except, CancellationToken cancellationToken)
    {
        using var client = EtcdMembers.CreateClient(
            directory,
            endpoints.Known.Members(config().AdvertiseAddress),
            time
        );
        return await VoterHashes.ReadAsync(client, except, cancellationToken);
    }

    // No answer is no evidence.
    private async Task<T?> TryAsync<T>(Func<Task<T>> call)
    {
        try
        {
            return await call();
        }
        catch (Exception e) when (ExpectedFailure.Is(e) || e is CryptographicException)
        {
            logger.LogDebug("A call to etcd failed while checking this machine's member: {Reason}", e.Message);
            return default;
        }
    }

    private async Task<bool> HealAsync(string what, CancellationToken cancellationToken)
    {
        if (IsResting)
        {
            Say(
                $"this machine's etcd member {what}, less than an hour after its last repair: check its disk and memory, then run 'trireme etcd rejoin'"
            );
            return false;
        }

        // A new copy that fails its verification counts too.
        var setAsideAt = Directory.GetLastWriteTimeUtc(directory.Former);
        var hasRejoined = await RejoinAsync(what, cancellationToken);
        if (hasRejoined || Directory.GetLastWriteTimeUtc(directory.Former) != setAsideAt)
        {
            _healedAt = time.GetTimestamp();
        }

        return hasRejoined;
    }

    private async Task<bool> RejoinAsync(string what, CancellationToken cancellationToken)
    {
        var cause = $"this machine's etcd member {what}";
        if (PauseMarker.IsSet(directory))
        {
            Say($"{cause}, and automation is paused: run 'trireme etcd rejoin' to repair it");
            return false;
        }

        using var joining = MembershipLock.TryAcquireForJoin(directory);
        if (joining is null)
        {
            return false;
        }

        Say($"{cause}: check its disk and memory. It rejoins if the others agree on their data");
        try
        {
            var output = await OwnCommand.RunAsync(
                program(),
                directory,
                ["phase", "etcd-rejoin"],
                cancellationToken,
                cause: cause
            );
            logger.LogWarning("{Output}", output.ReplaceLineEndings("; "));
            return true;
        }
        catch (PhaseException e)
        {
            Say($"the etcd member failed to rejoin, will retry: {e.Message}");
            return false;
        }
    }

    private void Say(string text)
    {
        logger.LogError("{Text}", text);
        events?.OfNode(config().Name, "Warning", "StoreDamaged", text);
    }
}
