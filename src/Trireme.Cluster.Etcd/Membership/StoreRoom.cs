using Microsoft.Extensions.Logging;
using Trireme.Audit.Machines;
using Trireme.Cluster.Engines;
using Trireme.Storage;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Membership;

/// <summary>
/// Makes room in the store. A member's file never shrinks by itself, and when one reaches its quota the store refuses all writes until somebody has (1) compacted
/// its history, (2) defragmented the members and (3) ended the alarm. This does it, before it comes to that if there is anything to gain.
/// </summary>
/// <remarks>
/// A member whose etcd may damage its data over it is not defragmented; then nothing is done at all, and the message says what helps.
/// A member answers no client while it is defragmented: they take turns, each has caught up before the next one's, and the leader hands its office over before its
/// own. The alarm and the file's part in it: <c>https://etcd.io/docs/v3.6/op-guide/maintenance/</c>.
/// </remarks>
/// <param name="quotaBytes">Size of a member's file at which the store refuses writes.</param>
/// <param name="connect">Opens a client whose defragmentation passes through the disruption gate.</param>
/// <param name="time">Clock and timeouts.</param>
/// <param name="logger">Says what was done.</param>
internal sealed class StoreRoom(long quotaBytes, Func<IEtcdMembers> connect, TimeProvider time, ILogger logger)
{
    /// <summary>Part of the quota from which on a member's file is worth a warning.</summary>
    public const double Warning = 0.8;

    // From here on, history that grows fast is cut short. The trash takes nothing from 75 % on.
    private const double Crowded = 0.6;

    // The rest of the quota is kept for deletes and leases.
    private const double Ordinary = 0.9;

    // A member's file is larger than what is in use: pages are copied to be changed, and one of several large objects needs that much in a row. Of a small quota a tenth
    // does not hold that.
    private const long ReserveBytesMin = 128L << 20;

    // Less than this part of the quota is not worth a member's silence, unless somebody asks for it.
    private const double Gain = 0.1;
    private const double LittleGain = 0.01;

    private const string Remedy = "delete objects, or raise etcdQuota in config.yaml on every server";

    // Objects that fill the store stay where they are, however often it is tidied up.
    private static readonly TimeSpan s_pause = TimeSpan.FromMinutes(5);

    // History that is kept while writes are refused: enough for the watches of API servers.
    private static readonly TimeSpan s_shortHistory = TimeSpan.FromSeconds(20);

    private long? _leadsSince;
    private long? _madeAt;
    private IReadOnlyList<SkippedMember> _skipped = [];
    private long _leastInUse = long.MaxValue;
    private (long At, Revision Revision)? _mark;
    private (long At, long Tenths, string Text)? _contents;

    /// <summary>How long a member has led before its machine begins: the last leader's may still be at it, and has handed over for that very reason.</summary>
    internal TimeSpan Term { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Measures the disk of the member at a client URL; null if that is not possible.</summary>
    public required Func<Uri, CancellationToken, Task<DataDisk?>> ReadDisk { get; init; }

    /// <summary>The quota, which a settings change may replace.</summary>
    public long QuotaBytes { get; set; } = quotaBytes;

    /// <summary>Bytes in use from which on API servers refuse ordinary writes.</summary>
    public static long Usable(long quotaBytes) => (long)(quotaBytes * Ordinary);

    /// <summary>Size of a member's file at which etcd itself refuses all writes.</summary>
    public static long HardLimit(long quotaBytes) => Math.Max(quotaBytes, Usable(quotaBytes) + ReserveBytesMin);

    /// <summary>Takes in the members as another loop saw them. True if <see cref="TendAsync"/> would have nothing to do.</summary>
    public bool HasRoom(IReadOnlyList<EtcdMember>? members, Uri own)
    {
        if (members?.All(m => m.Status is { IsFull: false, IsCorrupt: false } status && status.DatabaseBytes < QuotaBytes * Warning) != true)
        {
            return false;
        }

        if (HasGrownFast(members.Max(m => m.Status!.BytesInUse)) && members.Any(m => m.Status!.IsLeader && m.ClientUrls.Contains(own)))
        {
            return false;
        }

        var leads = members.Any(m => m.Status!.IsLeader && m.ClientUrls.Contains(own));
        _leadsSince = leads ? _leadsSince ?? time.GetTimestamp() : null;
        (_mark, _contents) = (null, null);
        return true;
    }

    /// <summary>Looks after the store if the member at <paramref name="own"/> leads it: one machine does it for all.</summary>
    /// <returns>What a person should know; null when all is well, or somebody else's to say.</returns>
    public async Task<string?> TendAsync(EtcdClusterClient client, Uri own, CancellationToken cancellationToken)
    {
        if (!(await client.StatusAsync(own, cancellationToken)).IsLeader)
        {
            _leadsSince = null;
            return null;
        }

        _leadsSince ??= time.GetTimestamp();
        var (members, alarms) = await LookAsync(client, cancellationToken);
        var isLarge = alarms.Count > 0 || Fullest(members) >= QuotaBytes * Warning;
        if (!HasGrownFast(InUse(members)) && !isLarge)
        {
            (_mark, _contents) = (null, null);
            return null;
        }

        await ShortenHistoryAsync(client, own, members, cancellationToken);
        if (!isLarge)
        {
            return null;
        }

        return await TidyAsync(client, members, alarms, cancellationToken) is { } warning ? $"{warning}. {await ContentsAsync(client, own, members, cancellationToken)}" : null;
    }

    // Regular compaction would let a burst of writes fill the store, and writes wait for minutes after people have made room.
    private async Task ShortenHistoryAsync(EtcdClusterClient client, Uri own, List<Room> members, CancellationToken cancellationToken)
    {
        if (_mark is { } mark && time.GetElapsedTime(mark.At) < s_shortHistory)
        {
            return;
        }

        if (_mark is { Revision: var earlier } && (IsInReserve(members) || HasGrownFast(InUse(members))))
        {
            await client.CompactAsync(earlier, own, cancellationToken);
            _leastInUse = InUse(members);
        }

        _mark = (time.GetTimestamp(), members.Max(m => m.Status?.Revision ?? Revision.None));
    }

    // It reads every object: not again for an hour, unless much has changed.
    private async Task<string> ContentsAsync(EtcdClusterClient client, Uri own, List<Room> members, CancellationToken cancellationToken)
    {
        var tenths = InUse(members) * 10 / QuotaBytes;
        if (_contents is not { } known || known.Tenths != tenths || time.GetElapsedTime(known.At) > TimeSpan.FromHours(1))
        {
            var sizes = await client.SizesAsync(own, cancellationToken);
            var largest = sizes.Select(s => (Name: s.Key.Namespace is null ? s.Key.Resource : $"{s.Key.Resource} in namespace {s.Key.Namespace}", Bytes: s.Value))
                .Append((Name: "old revisions", Bytes: InUse(members) - sizes.Values.Sum()))
                .OrderByDescending(s => s.Bytes).Where((s, place) => place == 0 || (place < 3 && Mebibytes(s.Bytes) > 0));
            _contents = known = (time.GetTimestamp(), tenths, $"Largest consumers: {string.Join(", ", largest.Select(s => $"{s.Name} ({Mebibytes(s.Bytes)} MiB)"))}");
        }

        return known.Text;
    }

    private async Task<string?> TidyAsync(EtcdClusterClient client, List<Room> members, List<EtcdAlarm> alarms, CancellationToken cancellationToken)
    {
        // With a second member silent there might be no quorum; a store that takes no writes has nothing to lose by that.
        if (alarms.Count == 0 && members.FirstOrDefault(m => m.Status?.Leader is null) is { } silent)
        {
            return $"{Describe(members, alarms)}; defragmentation requires all members, and {silent.Name} is not responding";
        }

        if (alarms.Count == 0 && !members.Any(m => IsWorth(m.Status!, Gain)))
        {
            return $"{Describe(members, alarms)}: {Remedy}";
        }

        if (WhyNot(members) is { } reason)
        {
            return $"{Describe(members, alarms)}; defragmentation is blocked: {reason}";
        }

        var isPausing = _madeAt is { } last && time.GetElapsedTime(last) < s_pause;
        if (isPausing && _skipped.Count > 0)
        {
            return $"{Describe(members, alarms)}; {SkippedMember.Describe(_skipped)}";
        }

        if (time.GetElapsedTime(_leadsSince!.Value) < Term || isPausing)
        {
            return $"{Describe(members, alarms)}: {Remedy}, unless defragmentation frees space within {s_pause.TotalMinutes:0} minutes";
        }

        _madeAt = time.GetTimestamp();
        try
        {
            _skipped = await MakeAsync(client, _ => { }, isAutomatic: true, cancellationToken);
        }
        catch (Exception e) when (e is StoreUnavailableException or MembershipException)
        {
            // The gate may only have said "not now", and a full etcd must not wait out the long pause.
            (_madeAt, _leadsSince) = (null, time.GetTimestamp());
            return $"{Describe(members, alarms)}; defragmentation did not finish and will be retried: {e.Message}";
        }

        (members, alarms) = await LookAsync(client, cancellationToken);
        if (_skipped.Count > 0)
        {
            return $"{Describe(members, alarms)}; {SkippedMember.Describe(_skipped)}";
        }

        return alarms.Count > 0 || Fullest(members) >= QuotaBytes * Warning ? $"{Describe(members, alarms)} after defragmentation: {Remedy}" : null;
    }

    /// <summary>Compacts if the store is full, defragments every member from which anything is to be gained, and ends the alarm.</summary>
    /// <param name="client">The store.</param>
    /// <param name="say">Told what happens.</param>
    /// <param name="isAutomatic">Whether nobody has asked for it.</param>
    /// <param name="cancellationToken">Stops between two steps.</param>
    /// <returns>The members that were left out for lack of disk space.</returns>
    /// <exception cref="StoreUnavailableException">A member stopped answering.</exception>
    /// <exception cref="PhaseException">A member's etcd is not sound enough for it; nothing was done.</exception>
    public async Task<IReadOnlyList<SkippedMember>> MakeAsync(EtcdClusterClient client, Action<string> say, bool isAutomatic, CancellationToken cancellationToken)
    {
        var (members, alarms) = await LookAsync(client, cancellationToken);
        if (WhyNot(members) is { } reason)
        {
            throw new PhaseException($"Cannot defragment etcd: {reason}");
        }

        var isFull = alarms.Count > 0;
        if (isFull)
        {
            // Regular compaction keeps minutes of history for watches that were interrupted; a store that takes no writes has none to spare.
            var revision = members.Max(m => m.Status?.Revision ?? Revision.None);
            Say($"over quota: compacting history up to revision {revision.Value}");
            await client.CompactAsync(revision, members.OrderByDescending(m => m.Status?.IsLeader).First().Url, cancellationToken);
        }

        var space = new DefragmentationSpace(client, isFull, isAutomatic);
        List<SkippedMember> skipped = [];

        // What compaction freed is counted as free only after the next write, and a full store has none: there all members have their turn.
        foreach (var member in members.Where(m => m.Status is { } status && (isFull || IsWorth(status, LittleGain))).OrderBy(m => m.Status!.IsLeader))
        {
            var disk = await ReadDisk(member.Url, cancellationToken);
            if (await space.CheckAsync(member.Name, member.Url, member.Status!.DbSizeInUseBytes, disk, cancellationToken) is { } skip)
            {
                skipped.Add(skip);
                continue;
            }

            if (disk is null)
            {
                Say($"the free disk space of {member.Name} is not checked, because its supervisor does not report it");
            }

            using var guarded = connect();
            await guarded.DefragmentAsync(member.Id.Value, cancellationToken);
            var after = await client.StatusAsync(member.Url, cancellationToken);
            Say($"defragmented {member.Name}: {Mebibytes(member.Status!.DbSizeBytes)} MiB before, {Mebibytes(after.DbSizeBytes)} MiB now");
        }

        (members, alarms) = await LookAsync(client, cancellationToken);
        if (alarms.Count > 0 && Fullest(members) < HardLimit(QuotaBytes))
        {
            foreach (var alarm in alarms)
            {
                await client.DisarmAsync(alarm, cancellationToken);
            }

            Say("NOSPACE alarm cleared: writes are accepted again");
        }

        return skipped;

        void Say(string text)
        {
            logger.LogWarning("etcd: {Text}", text);
            say(text);
        }
    }

    private static async Task<(List<Room> Members, List<EtcdAlarm> Alarms)> LookAsync(EtcdClusterClient client, CancellationToken cancellationToken)
    {
        var alarms = (await client.AlarmsAsync(cancellationToken)).Where(a => a.Kind == EtcdAlarmKind.NoSpace).ToList();
        var started = (await client.MemberListAsync(linearizable: true, cancellationToken)).Where(m => m is { HasStarted: true, ClientUrls.Count: > 0 });
        var members = await Task.WhenAll(started.Select(async member =>
        {
            var room = new Room(member.Id, member.Name, member.ClientUrls[0], null);
            try
            {
                return room with { Status = await client.StatusAsync(room.Url, cancellationToken) };
            }
            catch (StoreUnavailableException)
            {
                return room;
            }
        }));
        return ([.. members], alarms);
    }

    /// <summary>Why members of these versions must not be defragmented; null when they may.</summary>
    internal static string? WhyNot(IReadOnlyCollection<(string Name, string? Version)> members)
    {
        var unsound = members.Where(m => PackageVersion.Upstream(m.Version ?? "") is { } version && KnownDefects.Defragmentation.Affects(version)).ToList();

        // A lone member is sent no snapshots.
        return members.Count > 1 && unsound.Count > 0
            ? $"{string.Join(" and ", unsound.Select(m => $"etcd {m.Version} on {m.Name}"))} can corrupt data during defragmentation. Run 'trireme "
                + "phase engines' on that server to install a fixed version"
            : null;
    }

    private static string? WhyNot(List<Room> members) => WhyNot([.. members.Select(m => (m.Name, m.Status?.Version))]);

    private static long Fullest(List<Room> members) => members.Max(m => m.Status?.DbSizeBytes ?? 0);

    private static long InUse(List<Room> members) => members.Max(m => m.Status?.DbSizeInUseBytes ?? 0);

    // Measured from the last compaction, so that objects which stay do not cost the history for ever.
    private bool HasGrownFast(long inUse)
    {
        _leastInUse = Math.Min(_leastInUse, inUse);
        return inUse >= QuotaBytes * Crowded && inUse - _leastInUse >= QuotaBytes * Gain;
    }

    private bool IsInReserve(List<Room> members) => InUse(members) >= Usable(QuotaBytes);

    private static long Mebibytes(long bytes) => bytes >> 20;

    private bool IsWorth(EtcdStatus status, double part) => status.DbSizeBytes - status.DbSizeInUseBytes > QuotaBytes * part;

    private string Describe(List<Room> members, List<EtcdAlarm> alarms) => alarms.Count > 0
        ? "etcd is over its quota (NOSPACE) and rejects writes"
        : IsInReserve(members) ? "etcd is full and accepts only deletes, leases and internal cluster writes"
        : $"etcd has used {Fullest(members) * 10 / QuotaBytes * 10}% of its {Mebibytes(QuotaBytes)} MiB quota"; // in steps: each text is said once

    private sealed record Room(EtcdMemberId Id, string Name, Uri Url, EtcdStatus? Status);
}
