using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>Decides on the witness which side continues when the sides lose each other. It does no I/O.</summary>
/// <remarks>
/// While both sides reach the witness, either could form a quorum with it, and etcd and Ceph might choose differently.
/// The policy names one winner, and the other side is then cut off completely, which every component already handles.
/// A verdict needs the servers of both sides to say that they reach nobody on the other, or those of one side to say
/// that Ceph's ports are blocked. A refusal counts only if it is mutual: each side then knows that the ports are
/// open, so a firewall sent it. Only a side that has said so can win. A verdict ends when the link works,
/// after a hold that doubles with each relapse, or at once if the winner fails. If the winner cannot serve and the
/// other side may, they swap. Only availability depends on all this: the quorums of etcd and Ceph keep the data safe.
/// </remarks>
internal sealed class SplitPolicy(TimeProvider time)
{
    private const int ToleratedShortSplits = 3;
    private const int MaxDoublings = 4;

    // If each side waits for data of the other, swapping cannot help.
    private const int MaxSwaps = 2;

    private static readonly TimeSpan s_reportLifetime = TimeSpan.FromSeconds(3);

    // Ceph's OSDs report each other after 5 s, and the verdict should come first.
    private static readonly TimeSpan s_confirmation = TimeSpan.FromSeconds(0.5);

    // A lossy link fails single probes, but not several in a row.
    private static readonly TimeSpan s_lossTolerance = TimeSpan.FromSeconds(1.5);

    // Pods begin to move after 9 s. Before that, a hold would turn a short interruption into a failover.
    private static readonly TimeSpan s_shortSplit = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan s_firstHold = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_relapseWindow = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_trial = TimeSpan.FromSeconds(20);

    private readonly Dictionary<string, Report> _reports = [];
    private long? _splitSince;
    private long? _linkedSince;
    private long? _unlinkedSince;
    private long? _failingSince;
    private long _decidedAt;
    private (string Winner, long At)? _previous;
    private int _shortSplits;
    private int _holds;
    private int _swaps;

    /// <summary>The side that continues; null while none is cut off.</summary>
    public string? Winner { get; private set; }

    /// <summary>Why <see cref="Winner"/> last changed.</summary>
    public string Cause { get; private set; } = "";

    /// <summary>Takes in a server's report on its link to the other side.</summary>
    public void Hear(string side, string server, SplitReport link) =>
        _reports[server] = new(side, link, time.GetTimestamp());

    /// <param name="plan">With two sides.</param>
    /// <param name="hasQuorum">Whether the witness is part of both quorums. It matters only while there is a winner.</param>
    /// <param name="mayBegin">False while automation is paused.</param>
    public void Step(SidePlan plan, bool hasQuorum, bool mayBegin)
    {
        var heard = _reports.Values.Where(report => time.GetElapsedTime(report.At) <= s_reportLifetime).ToList();
        var reports = heard.ConvertAll(report =>
            IsOneSidedRefusal(report, heard) ? report with { Link = SplitReport.ReachesOtherSide } : report
        );
        if (Winner is null)
        {
            Watch(plan, reports, mayBegin);
        }
        else if (plan.Sides.Any(side => side.Name == Winner))
        {
            Review(plan, Winner, reports, hasQuorum);
        }
        else
        {
            Release("the sides have changed");
        }
    }

    private static bool IsOneSidedRefusal(Report report, List<Report> heard) =>
        report.Link == SplitReport.Refused && heard.Exists(other => other.Side != report.Side && !other.IsCutOff);

    private void Watch(SidePlan plan, List<Report> reports, bool mayBegin)
    {
        var candidates = FindCandidates(plan, reports);
        _splitSince = candidates.Count > 0 ? _splitSince ?? time.GetTimestamp() : null;
        var isPartial = reports.Exists(report => report.Link == SplitReport.StorageBlocked);

        // When a side returns from a full isolation, the first report of each still says that it is cut off.
        var isRepeated = candidates.TrueForAll(side =>
            reports.Exists(report => report.Side == side && report.At > _splitSince)
        );
        if (!mayBegin || !isRepeated || !HasLasted(_splitSince, isPartial ? s_lossTolerance : s_confirmation))
        {
            return;
        }

        var recent = _previous is var (winner, at) && time.GetElapsedTime(at) < s_relapseWindow ? winner : null;
        (_shortSplits, _holds) = recent is null ? (0, 0) : (_shortSplits, _holds);
        string?[] choices = [plan.Preferred, recent, .. candidates];
        _swaps = 0;
        Decide(
            choices.OfType<string>().First(candidates.Contains),
            isPartial ? "Ceph's ports are blocked between the sides" : "the sides cannot reach each other"
        );
    }

    /// <summary>The sides that may win; none without a split.</summary>
    private static List<string> FindCandidates(SidePlan plan, List<Report> reports)
    {
        var cutOff = SidesWhereAll(report => report.IsCutOff);
        if (cutOff.Count == plan.Sides.Length)
        {
            return cutOff;
        }

        // A firewall may block one direction only. The other side then notices nothing, and is not known to be alive.
        var blocked = SidesWhereAll(report => report.Link == SplitReport.StorageBlocked);
        return plan.Preferred is null || blocked.Contains(plan.Preferred) ? blocked : [];

        List<string> SidesWhereAll(Func<Report, bool> holds) =>
            [
                .. from side in plan.Sides
                let own = reports.FindAll(report => report.Side == side.Name)
                where own.Count > 0 && own.All(holds)
                select side.Name,
            ];
    }

    private void Review(SidePlan plan, string winner, List<Report> reports, bool hasQuorum)
    {
        var loser = plan.OtherThan(winner).Name;
        var isLinked = reports.Count > 0 && !reports.Exists(report => report.IsCutOff);
        var isFailing = !hasQuorum || plan.Needed == loser;
        _unlinkedSince = isLinked ? null : _unlinkedSince ?? time.GetTimestamp();
        if (isLinked)
        {
            _linkedSince ??= time.GetTimestamp();
        }
        else if (HasLasted(_unlinkedSince, s_lossTolerance))
        {
            _linkedSince = null;
        }

        _failingSince = isFailing ? _failingSince ?? time.GetTimestamp() : null;
        var cannotServe = HasLasted(_failingSince, s_trial);
        var mayLoserServe = plan.Needed == loser || (_swaps == 0 && plan.Preferred != winner);
        if (!hasQuorum && !reports.Exists(report => report.Side == winner))
        {
            Release($"side {winner} has failed");
        }
        else if (isLinked && _linkedSince is { } since && (cannotServe || HasLasted(since, HoldAfter(since))))
        {
            (_shortSplits, _holds) =
                HoldAfter(since) == TimeSpan.Zero ? (_shortSplits + 1, _holds) : (_shortSplits, _holds + 1);
            Release("the sides reach each other again");
        }
        else if (cannotServe && mayLoserServe && _swaps < MaxSwaps && reports.Exists(report => report.Side == loser))
        {
            _swaps++;
            Decide(loser, hasQuorum ? $"side {winner} lacks current data" : $"side {winner} forms no quorum");
        }
    }

    private TimeSpan HoldAfter(long linkedAt)
    {
        var isTolerated = _holds == 0 && _shortSplits < ToleratedShortSplits;
        var wasShort = isTolerated && time.GetElapsedTime(_decidedAt, linkedAt) < s_shortSplit;
        return wasShort ? TimeSpan.Zero : s_firstHold * (1 << Math.Min(_holds, MaxDoublings));
    }

    private bool HasLasted(long? since, TimeSpan duration) => since is { } at && time.GetElapsedTime(at) >= duration;

    private void Decide(string winner, string cause)
    {
        (Winner, Cause, _decidedAt) = (winner, cause, time.GetTimestamp());
        (_splitSince, _linkedSince, _unlinkedSince, _failingSince) = (null, null, null, null);
    }

    private void Release(string cause)
    {
        _previous = (Winner!, time.GetTimestamp());
        (Winner, Cause) = (null, cause);
    }

    private sealed record Report(string Side, SplitReport Link, long At)
    {
        public bool IsCutOff => Link != SplitReport.ReachesOtherSide;
    }
}
