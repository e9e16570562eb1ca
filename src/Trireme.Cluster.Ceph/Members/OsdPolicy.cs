using Trireme.Api;

namespace Trireme.Cluster.Members;

/// <summary>What the leader sees in one round.</summary>
/// <param name="Osds">All OSDs.</param>
/// <param name="Nodes">All nodes.</param>
/// <param name="Checks">The names of Ceph's failing health checks.</param>
internal sealed record OsdView(IReadOnlyList<OsdEntry> Osds, IReadOnlyList<StorageNode> Nodes, string[] Checks)
{
    /// <summary>How long a test write took on each OSD; empty unless something looked slow.</summary>
    public IReadOnlyDictionary<int, TimeSpan> WriteTimes { get; init; } = new Dictionary<int, TimeSpan>();

    /// <summary>The OSDs that data is moving to; empty unless a test write was slow.</summary>
    public IReadOnlyList<int> BackfillTargets { get; init; } = [];

    public StorageLayout Layout { get; init; } = StorageLayout.Default;

    public bool HasSlowRequests => Checks.Contains("SLOW_OPS");

    public StorageNode NodeOf(OsdEntry osd) => StorageNode.Named(Nodes, osd.Host ?? "");

    /// <summary>The OSDs that may hold the other copies of its data.</summary>
    public IEnumerable<OsdEntry> SiblingsOf(OsdEntry osd) => Osds.Where(o => o.Host != osd.Host && o.UpFrom > 0);
}

/// <summary>Judges each OSD against those of other nodes. It does no I/O.</summary>
internal sealed class OsdPolicy(TimeProvider time)
{
    public static readonly TimeSpan SlowWrite = TimeSpan.FromMilliseconds(250);
    public static readonly TimeSpan HungWrite = TimeSpan.FromSeconds(3);

    private const int FlappingRestarts = 3;
    private const int SlownessFactor = 10;
    private const int MinimumRounds = 3;
    private static readonly TimeSpan s_flappingWindow = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_peeringTime = TimeSpan.FromSeconds(20);

    private readonly Dictionary<Guid, History> _histories = [];

    /// <summary>Whether test writes must go on, to confirm or clear a suspicion.</summary>
    public bool SuspectsSlowness => _histories.Values.Any(history => IsSlowness(history.Symptom));

    /// <summary>Whether volumes might block without this OSD.</summary>
    public static bool IsNeeded(OsdEntry osd, OsdView view) =>
        view.SiblingsOf(osd).Any(sibling => !sibling.IsUp)
        || view.SiblingsOf(osd).DistinctBy(sibling => sibling.Host).Count() < view.Layout.Domains - 1
        || view.Checks.Contains("OBJECT_UNFOUND");

    /// <summary>Whether a suspension is better than the fault. Slow writes are better than a single copy.</summary>
    public static bool IsWorthACopy(OsdFault fault, StorageLayout layout) =>
        fault != OsdFault.Slow || layout.Copies > 2;

    public static NodeProblem Describe(OsdEntry osd, OsdFault fault)
    {
        var log = $"check its disk and ceph-osd-{osd.Id}.log";
        var message = fault switch
        {
            OsdFault.LinkBroken => "cannot reach another storage node, directly or through a third: repair the link",
            OsdFault.OsdHung => $"completes no writes, while other nodes' disks do: {log}",
            OsdFault.OsdFlapping => $"keeps failing and returning: {log}, and the node's network",
            OsdFault.Slow => $"writes over {SlownessFactor} times slower than other nodes' disks: {log}",
            _ => $"is down: {log}",
        };
        return new(NodeProblems.Storage, $"{fault}", $"{osd.Name} {message}");
    }

    public bool MustReadmit(OsdEntry osd, Suspension suspension, OsdView view)
    {
        // The last leader's clock may be ahead of this one.
        var age = (time.GetUtcNow() - suspension.Since).Duration();
        var blocksData = age > s_peeringTime && view.Checks.Contains("PG_AVAILABILITY");
        var isStillCutOff = suspension.Fault == OsdFault.LinkBroken && YieldsToPeer(osd, view);
        var isOver = age.TotalMinutes >= suspension.Minutes && !isStillCutOff;
        return isOver || blocksData || IsNeeded(osd, view) || !osd.IsKeptDown;
    }

    /// <summary>Takes in one round, and returns the confirmed faults.</summary>
    public List<(OsdEntry Osd, OsdFault Fault)> Observe(OsdView view)
    {
        _histories.Keys.Except(view.Osds.Select(osd => osd.Uuid)).ToList().ForEach(disk => _histories.Remove(disk));
        foreach (var osd in view.Osds)
        {
            Record(osd, view);
        }

        return
        [
            .. from osd in view.Osds
            let fault = FaultOf(osd, view)
            where fault is not null
            orderby fault
            select (osd, fault.GetValueOrDefault()),
        ];
    }

    private static bool IsSlowness(OsdFault? fault) => fault is OsdFault.Slow or OsdFault.OsdHung;

    // Of two running nodes that cannot reach each other, the later by name steps aside.
    private static bool YieldsToPeer(OsdEntry osd, OsdView view)
    {
        var node = view.NodeOf(osd);
        return view.SiblingsOf(osd)
            .Where(sibling => sibling.IsUp && string.CompareOrdinal(sibling.Host, osd.Host) < 0)
            .Select(view.NodeOf)
            .Any(peer => peer.IsReady && peer.Unreachable.Contains(node.Name) && node.Unreachable.Contains(peer.Name));
    }

    // The ends of the link do not count: the leader's test write may have to cross it.
    private static bool HasSlowThirdNode(OsdEntry osd, OsdView view) =>
        view.SiblingsOf(osd)
            .Where(sibling => !view.NodeOf(osd).Unreachable.Contains(view.NodeOf(sibling).Name))
            .Any(sibling => view.WriteTimes.GetValueOrDefault(sibling.Id) >= SlowWrite);

    private static bool StillApplies(Suspension suspension, OsdEntry osd, OsdView view)
    {
        var hasReturned = osd.IsUp || osd.UpFrom != suspension.UpFrom;
        var isLinkRepaired = suspension.Fault == OsdFault.LinkBroken && !YieldsToPeer(osd, view);
        return !suspension.HasEnded || (!hasReturned && !isLinkRepaired);
    }

    private static OsdFault? SymptomOf(OsdEntry osd, OsdView view)
    {
        if (!osd.IsUp)
        {
            return osd.UpFrom > 0 && view.NodeOf(osd).IsReady ? OsdFault.OsdDown : null;
        }

        if (view.HasSlowRequests && YieldsToPeer(osd, view) && !HasSlowThirdNode(osd, view))
        {
            return OsdFault.LinkBroken;
        }

        var own = view.WriteTimes.GetValueOrDefault(osd.Id);
        var others = view.SiblingsOf(osd)
            .Select(o => view.WriteTimes.GetValueOrDefault(o.Id, HungWrite))
            .Order()
            .ToList();
        var isOutlier = own >= SlowWrite && others.Count > 0 && own >= others[others.Count / 2] * SlownessFactor;

        // A disk that is catching up has more to write than the others.
        var isCatchingUp = view.Checks.Contains("PG_DEGRADED") || view.BackfillTargets.Contains(osd.Id);
        var isExcused = own < HungWrite && isCatchingUp;
        if (!isOutlier || isExcused)
        {
            return null;
        }

        return own >= HungWrite ? OsdFault.OsdHung : OsdFault.Slow;
    }

    private static TimeSpan DelayFor(OsdFault? symptom) =>
        symptom switch
        {
            OsdFault.OsdDown => TimeSpan.FromSeconds(90),
            OsdFault.Slow => TimeSpan.FromSeconds(30),
            _ => TimeSpan.FromSeconds(10),
        };

    private void Record(OsdEntry osd, OsdView view)
    {
        // A reboot changes the token, and explains a restart.
        var token = view.NodeOf(osd).Report?.Token;
        if (!_histories.TryGetValue(osd.Uuid, out var history) || history.Token != token || osd.IsKeptDown)
        {
            _histories[osd.Uuid] = history = new(token) { UpFrom = osd.IsUp ? osd.UpFrom : 0 };
        }

        history.Restarts.RemoveAll(at => time.GetElapsedTime(at) > s_flappingWindow);
        if (osd.IsUp && osd.UpFrom != history.UpFrom)
        {
            if (history.UpFrom > 0)
            {
                history.Restarts.Add(time.GetTimestamp());
            }

            history.UpFrom = osd.UpFrom;
        }

        var symptom = SymptomOf(osd, view);
        if (symptom != history.Symptom && !(IsSlowness(symptom) && IsSlowness(history.Symptom)))
        {
            (history.Since, history.Rounds) = (time.GetTimestamp(), 0);
        }

        history.Symptom = symptom;
        history.Rounds++;
    }

    private OsdFault? FaultOf(OsdEntry osd, OsdView view)
    {
        if (osd.Suspension is { } suspension && StillApplies(suspension, osd, view))
        {
            return suspension.Fault;
        }

        var history = _histories[osd.Uuid];
        var othersAreSteady = view.SiblingsOf(osd).All(o => _histories[o.Uuid].Restarts.Count <= 1);
        if (history.Restarts.Count >= FlappingRestarts && othersAreSteady)
        {
            return OsdFault.OsdFlapping;
        }

        var hasLasted = time.GetElapsedTime(history.Since) >= DelayFor(history.Symptom);
        return hasLasted && history.Rounds >= MinimumRounds ? history.Symptom : null;
    }

    private sealed class History(string? token)
    {
        public string? Token => token;

        public long UpFrom { get; set; }

        public List<long> Restarts { get; } = [];

        public OsdFault? Symptom { get; set; }

        public long Since { get; set; }

        public int Rounds { get; set; }
    }
}
