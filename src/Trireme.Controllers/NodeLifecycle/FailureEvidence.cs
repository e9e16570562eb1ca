namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Why a node counts as failed.</summary>
/// <param name="Reporters">The live nodes that cannot reach it, sorted.</param>
/// <param name="Silence">The time since its last heartbeat.</param>
internal sealed record NodeFailure(IReadOnlyList<string> Reporters, TimeSpan Silence)
{
    public override string ToString() =>
        $"unreachable from {string.Join(", ", Reporters)}, and no heartbeat for {(long)Silence.TotalSeconds} s";
}

/// <summary>Decides from peer reports and heartbeats whether a node has failed. Not thread-safe.</summary>
/// <remarks>All times are those of the observer's monotonic clock. docs/concepts/failover.md has the rules.</remarks>
internal sealed class FailureEvidence
{
    private static readonly TimeSpan s_renewInterval = TimeSpan.FromSeconds(4);

    // Covers one renewal that times out, and its retry.
    private static readonly TimeSpan s_minimumSilence = TimeSpan.FromSeconds(9);

    // A longer gap between two heartbeats means that the second was held up.
    private static readonly TimeSpan s_overdue = TimeSpan.FromSeconds(6);

    // After a disturbance, a node may take this much longer to reconnect than its reporters did.
    private static readonly TimeSpan s_reconnect = TimeSpan.FromSeconds(3);

    // Longer than the gap that an etcd election causes.
    private static readonly TimeSpan s_outage = TimeSpan.FromSeconds(15);

    // A report that a node outlives by this long is about a firewall or its proxy, not about the machine.
    private static readonly TimeSpan s_refutedAfter = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(250);

    private readonly Dictionary<string, Peer> _nodes = new(StringComparer.Ordinal);

    // Reported node -> reporter -> when the report appeared.
    private readonly Dictionary<string, Dictionary<string, TimeSpan>> _reports = new(StringComparer.Ordinal);
    private TimeSpan _outageCheckedAt;

    /// <summary>Adds a node, or replaces what it reports.</summary>
    public void Observe(
        string name,
        bool isServer,
        IReadOnlyList<string> unreachable,
        TimeSpan now,
        string? side = null
    )
    {
        if (!_nodes.TryGetValue(name, out var node))
        {
            _nodes[name] = node = new Peer();
        }

        Withdraw(name, node.Unreachable.Except(unreachable, StringComparer.Ordinal));

        // Unknown names are dropped when they are read, because a node may be listed after its reporter.
        foreach (var target in unreachable)
        {
            if (!_reports.TryGetValue(target, out var reporters))
            {
                _reports[target] = reporters = new(StringComparer.Ordinal);
            }

            reporters.TryAdd(name, now);
        }

        node.IsServer = isServer;
        node.Side = side;
        node.Unreachable = unreachable;
    }

    public void Remove(string name)
    {
        if (_nodes.Remove(name, out var node))
        {
            Withdraw(name, node.Unreachable);
        }
    }

    /// <summary>Records a heartbeat that was seen to arrive. One found in an initial list is of unknown age.</summary>
    public void Heartbeat(string name, TimeSpan now)
    {
        ExcuseOutage(now);
        if (!_nodes.TryGetValue(name, out var node))
        {
            return;
        }

        if (!node.WasHeardWithin(s_overdue, now))
        {
            node.SteadySince = now;
        }

        if (node.IsConfirmed || !node.WasHeardWithin(s_outage, now))
        {
            node.AliveSince = now;
        }

        // The first change after an outage may be an old one: a watch catches up, or a snapshot was restored.
        node.IsExcused &= node.HeardAt is not null && now - node.SteadySince < s_reconnect;
        node.PreviouslyHeardAt = node.HeardAt;
        node.HeardAt = now;
        node.IsConfirmed = false;
    }

    /// <summary>The reported nodes whose heartbeat is overdue and whose failure may yet be confirmed.</summary>
    public List<string> Suspects(TimeSpan now) =>
        [
            .. _reports.Keys.Where(name =>
                _nodes.GetValueOrDefault(name) is { HeardAt: { } heardAt, IsExcused: false, IsConfirmed: false }
                && now - heardAt >= s_overdue
            ),
        ];

    /// <summary>When to judge a node again because time alone may complete the evidence; null for never.</summary>
    public TimeSpan? NextCheck(string name, TimeSpan now)
    {
        var isPending =
            _nodes.GetValueOrDefault(name) is { IsConfirmed: false } node
            && !node.WasHeardWithin(s_overdue, now)
            && node.WasHeardWithin(s_outage, now);
        return isPending && _reports.ContainsKey(name) ? s_checkInterval : null;
    }

    /// <summary>The evidence that a node has failed, or null if it is not enough.</summary>
    public NodeFailure? Judge(string name, TimeSpan now)
    {
        if (
            _nodes.GetValueOrDefault(name) is not { HeardAt: { } heardAt, IsExcused: false } node
            || now - heardAt < s_minimumSilence
            || !_reports.TryGetValue(name, out var reports)
        )
        {
            return null;
        }

        if (IsMinority(Survived))
        {
            return null;
        }

        var reporters = reports
            .Where(report => Counts(_nodes[report.Key], report.Value))
            .Select(report => report.Key)
            .Order(StringComparer.Ordinal)
            .ToList();
        var hasServer = reporters.Exists(reporter => _nodes[reporter].IsServer);
        var isDecided = reporters.Exists(reporter =>
            PeerReports.IsDecisive(_nodes[reporter].IsServer, _nodes[reporter].Side, node.Side)
        );
        return isDecided || PeerReports.AreEnough(reporters.Count, hasServer, _nodes.Count)
            ? new NodeFailure(reporters, now - heardAt)
            : null;

        // Nodes that failed together with this one were last heard at most one renewal after it.
        bool Survived(Peer peer) => peer.HeardAt >= heardAt + s_overdue && peer.WasHeardWithin(s_outage, now);

        bool Counts(Peer reporter, TimeSpan reportedAt)
        {
            var isRefuted = heardAt - reportedAt > s_refutedAfter && heardAt - node.AliveSince > s_refutedAfter;
            var isSteady = reporter.HeardAt - reporter.SteadySince >= s_reconnect;

            // A short interruption can fall between two punctual heartbeats of the reporter.
            var dueAt = heardAt + s_renewInterval;
            var apiWorkedAt = reporter.PreviouslyHeardAt >= dueAt ? reporter.PreviouslyHeardAt : reporter.HeardAt;
            var couldHaveRenewed = isSteady && now - apiWorkedAt >= s_reconnect;
            return Survived(reporter) && !isRefuted && (couldHaveRenewed || node.IsConfirmed);
        }
    }

    /// <summary>Marks a failure as verified, until the node's next heartbeat.</summary>
    public NodeFailure? Confirm(string name, TimeSpan now)
    {
        var failure = Judge(name, now);
        if (failure is not null)
        {
            _nodes[name].IsConfirmed = true;
        }

        return failure;
    }

    public bool IsConfirmed(string name) => _nodes.GetValueOrDefault(name)?.IsConfirmed == true;

    // With a witness, the smaller of two sides continues alone too.
    private bool IsMinority(Func<Peer, bool> isAlive) =>
        _nodes.Values.Count(isAlive) * 2 < _nodes.Count
        && !_nodes
            .Values.Where(node => node.Side is not null)
            .GroupBy(node => node.Side)
            .Any(side => side.Any(node => node.IsServer && isAlive(node)) && side.Count(isAlive) * 2 >= side.Count());

    // An outage of the control plane, of this process or of most nodes looks the same: few heartbeats arrive.
    // Nodes return from it at different speeds, so each must be heard again before its silence counts.
    private void ExcuseOutage(TimeSpan now)
    {
        if (now - _outageCheckedAt < s_checkInterval)
        {
            return;
        }

        _outageCheckedAt = now;
        if (IsMinority(node => node.WasHeardWithin(s_outage, now)))
        {
            foreach (var node in _nodes.Values.Where(node => !node.WasHeardWithin(s_overdue, now)))
            {
                node.IsExcused = true;
            }
        }
    }

    private void Withdraw(string reporter, IEnumerable<string> targets)
    {
        foreach (var target in targets)
        {
            if (_reports.TryGetValue(target, out var reporters) && reporters.Remove(reporter) && reporters.Count == 0)
            {
                _reports.Remove(target);
            }
        }
    }

    private sealed class Peer
    {
        public bool IsServer { get; set; }

        public string? Side { get; set; }

        public IReadOnlyList<string> Unreachable { get; set; } = [];

        public TimeSpan? HeardAt { get; set; }

        public TimeSpan? PreviouslyHeardAt { get; set; }

        /// <summary>The start of its current run of punctual heartbeats.</summary>
        public TimeSpan SteadySince { get; set; }

        /// <summary>When it last returned from a failure or outage.</summary>
        public TimeSpan AliveSince { get; set; }

        public bool IsExcused { get; set; }

        public bool IsConfirmed { get; set; }

        public bool WasHeardWithin(TimeSpan period, TimeSpan now) => now - HeardAt <= period;
    }
}
