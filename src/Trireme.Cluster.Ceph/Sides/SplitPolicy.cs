using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>Decides on the witness which side continues when the sides lose each other. It does no I/O.</summary>
/// <remarks>
/// While both sides reach the witness, either could form a quorum with it, and etcd and Ceph might choose differently.
/// The policy names one winner, and the other side is then cut off completely, which every component already handles.
/// A verdict needs the servers of both sides to say that they reach nobody on the other. It ends when the link works,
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

    // Pods begin to move after 9 s. Before that, a hold would turn a short interruption into a failover.
    private static readonly TimeSpan s_shortSplit = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan s_firstHold = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_relapseWindow = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_trial = TimeSpan.FromSeconds(20);

    private readonly Dictionary<string, Report> _reports = [];
    private long? _splitSince;
    private long? _linkedSince;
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

    /// <summary>Takes in a server's report on whether it reaches any machine of the other side.</summary>
    public void Hear(string side, string server, bool isCutOff) =>
        _reports[server] = new(side, isCutOff, time.GetTimestamp());

    /// <param name="plan">With two sides.</param>
    /// <param name="hasQuorum">Whether the witness is part of both quorums. It matters only while there is a winner.</param>
    /// <param name="mayBegin">False while automation is paused.</param>
    public void Step(SidePlan plan, bool hasQuorum, bool mayBegin)
    {
        var reports = _reports.Values.Where(report => time.GetElapsedTime(report.At) <= s_reportLifetime).ToList();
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

    private void Watch(SidePlan plan, List<Report> reports, bool mayBegin)
    {
        var isSplit = HaveAllReported(plan, reports) && reports.TrueForAll(report => report.IsCutOff);
        _splitSince = isSplit ? _splitSince ?? time.GetTimestamp() : null;

        // When a side returns from a full isolation, the first report of each still says that it is cut off.
        var repeated = reports.Where(report => report.At > _splitSince);
        if (!mayBegin || !HasLasted(_splitSince, s_confirmation) || !HaveAllReported(plan, repeated))
        {
            return;
        }

        var recent = _previous is var (winner, at) && time.GetElapsedTime(at) < s_relapseWindow ? winner : null;
        (_shortSplits, _holds) = recent is null ? (0, 0) : (_shortSplits, _holds);
        string?[] choices = [plan.Preferred, recent, plan.Sides[0].Name];
        _swaps = 0;
        Decide(
            choices.First(choice => plan.Sides.Any(side => side.Name == choice))!,
            "the sides cannot reach each other"
        );
    }

    private void Review(SidePlan plan, string winner, List<Report> reports, bool hasQuorum)
    {
        var loser = plan.OtherThan(winner).Name;
        var isLinked = reports.Count > 0 && !reports.Exists(report => report.IsCutOff);
        var isFailing = !hasQuorum || plan.Needed == loser;
        _linkedSince = isLinked ? _linkedSince ?? time.GetTimestamp() : null;
        _failingSince = isFailing ? _failingSince ?? time.GetTimestamp() : null;
        var cannotServe = HasLasted(_failingSince, s_trial);
        var mayLoserServe = plan.Needed == loser || (_swaps == 0 && plan.Preferred != winner);
        if (!hasQuorum && !reports.Exists(report => report.Side == winner))
        {
            Release($"side {winner} has failed");
        }
        else if (_linkedSince is { } since && (cannotServe || HasLasted(since, HoldAfter(since))))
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

    private static bool HaveAllReported(SidePlan plan, IEnumerable<Report> reports) =>
        plan.Sides.All(side => reports.Any(report => report.Side == side.Name));

    private bool HasLasted(long? since, TimeSpan duration) => since is { } at && time.GetElapsedTime(at) >= duration;

    private void Decide(string winner, string cause)
    {
        (Winner, Cause, _decidedAt) = (winner, cause, time.GetTimestamp());
        (_splitSince, _linkedSince, _failingSince) = (null, null, null);
    }

    private void Release(string cause)
    {
        _previous = (Winner!, time.GetTimestamp());
        (Winner, Cause) = (null, cause);
    }

    private sealed record Report(string Side, bool IsCutOff, long At);
}
