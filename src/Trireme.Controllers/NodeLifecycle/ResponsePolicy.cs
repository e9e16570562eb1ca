using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>The response to one node.</summary>
/// <param name="Node">The version that was judged.</param>
/// <param name="Problem">Its current problem, if any.</param>
/// <param name="Taint">The value of its taint; null for no taint.</param>
internal sealed record NodeResponse(Node Node, NodeProblem? Problem, string? Taint)
{
    /// <summary>How long it has had problems, without the healthy intervals of a node that flaps.</summary>
    public TimeSpan IllFor { get; init; }

    /// <summary>Whether its time to repair itself is over.</summary>
    public bool IsBroken { get; init; }

    /// <summary>Why a step that is due is not taken.</summary>
    public string? Withheld { get; init; }

    public bool MayEvacuate => IsBroken && Withheld is null;
}

/// <summary>What the policy knows of the cluster. <c>Now</c> is only compared with times stored in Nodes.</summary>
internal sealed record ResponseInput(IReadOnlyCollection<Node> Nodes, DateTimeOffset Now, bool IsEnabled, bool IsPaused)
{
    /// <summary>Whether a node has started pods of applications. One that is still joining has not.</summary>
    public Func<Node, bool> HasWorkloads { get; init; } = static _ => true;

    /// <summary>Without its taint, a node is neither avoided nor evacuated.</summary>
    public bool MayTaint { get; init; } = true;
}

/// <summary>Decides the response to nodes that report problems. It has no clock and does no I/O.</summary>
/// <remarks>Only durations are kept in memory, so a new leader waits again. See docs/concepts/node-health.md.</remarks>
internal sealed class ResponsePolicy
{
    // Two nodes can fail alike by chance. A third suggests that the moved pods cause it.
    private const int MaxStreak = 2;

    // One at a time, a broken rack of ten would wait for twenty minutes.
    private const int NodesPerEvacuation = 10;

    private static readonly TimeSpan s_holdDown = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxHoldDown = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan s_backoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(10);

    private Dictionary<string, History> _histories = [];

    public bool IsIdle => _histories.Count == 0;

    /// <summary>The record of an evacuation that begins now.</summary>
    public static NodeEvacuation NewEvacuation(Node node, NodeProblem problem, ResponseInput input)
    {
        var cause = $"{problem.Type}/{problem.Reason}";
        var onset = NodeProblems.TaintOf(node)?.TimeAdded ?? input.Now;
        var previous = Siblings(node, input)
            .Select(NodeEvacuation.Of)
            .OfType<NodeEvacuation>()
            .Where(other => other.Cause == cause && other.At <= onset && other.IsWithin(s_memory, onset))
            .MaxBy(other => other.At);

        // The leader that set the taint may have had a faster clock.
        return new NodeEvacuation(input.Now > onset ? input.Now : onset, (previous?.Streak ?? 0) + 1, cause);
    }

    /// <summary>The responses to nodes that have, or recently had, a problem.</summary>
    /// <param name="input">The cluster now.</param>
    /// <param name="elapsed">The monotonic time since the last call.</param>
    public List<NodeResponse> Decide(ResponseInput input, TimeSpan elapsed)
    {
        var before = _histories;
        _histories = [];
        List<(Node Node, NodeProblem? Problem, History History)> tracked = [];
        foreach (var node in input.Nodes)
        {
            var problem = ProblemResponse.ProblemOf(node);
            var isTainted = NodeProblems.TaintOf(node) is not null;
            if (problem?.Type == ProblemResponse.NotReady && !isTainted && !input.HasWorkloads(node))
            {
                problem = null;
            }

            var history = before.GetValueOrDefault(node.Metadata.Uid!);
            if (problem is not null || isTainted || history?.WellFor < s_memory)
            {
                _histories[node.Metadata.Uid!] = history ??= new History();
                history.Observe(problem is not null, IsSilent(node), isTainted, elapsed);
                tracked.Add((node, problem, history));
            }
        }

        // Silent nodes are left to NodeHealth, and count for neither side.
        var voters = input.Nodes.Where(node => !IsSilent(node) || ProblemResponse.ProblemOf(node) is not null).ToList();
        var ill = tracked.Count(entry => entry.Problem is not null);
        var well = voters.FindAll(node => ProblemResponse.ProblemOf(node) is null);
        var slow = well.SelectMany(NodeProblems.Of)
            .Where(problem => problem.Reason == NodeProblems.Slow)
            .CountBy(problem => problem.Type)
            .ToDictionary();
        var mayHoldDown = input.MayTaint && !IsMost(ill + well.Count(node => NodeProblems.TaintOf(node) is not null));
        return tracked.ConvertAll(entry =>
            entry.Problem is { } problem
                ? WithProblem(entry.Node, problem, entry.History, IsWidespread(problem), input)
                : WithoutProblem(entry.Node, entry.History, mayHoldDown)
        );

        bool IsMost(int count) => count * 2 > voters.Count;

        // Load that slows most nodes can look like a hang on one of them, but it makes no disk read-only.
        bool IsWidespread(NodeProblem problem) =>
            IsMost(ill + (problem.Reason == NodeProblems.ReadOnly ? 0 : slow.GetValueOrDefault(problem.Type)));
    }

    private static NodeResponse WithoutProblem(Node node, History history, bool mayHoldDown)
    {
        var holdDown = Backoff.Exponential(s_holdDown, s_maxHoldDown, history.Onsets - 1);
        var isHeld = IsSilent(node) || (mayHoldDown && history.WellFor < holdDown);
        return new NodeResponse(node, null, isHeld ? NodeProblems.TaintOf(node)?.Value : null);
    }

    private static NodeResponse WithProblem(
        Node node,
        NodeProblem problem,
        History history,
        bool isWidespread,
        ResponseInput input
    )
    {
        // When a shared cause ends, the last node to recover must not be evacuated. Minor problems use up no time.
        var repairTime = ProblemResponse.For(problem.Type)!.RepairTime;
        if (isWidespread || repairTime is null)
        {
            history.Excuse();
        }

        var isTainted = NodeProblems.TaintOf(node) is not null;
        var illFor = history.IllFor;
        var isDue = illFor >= repairTime;

        // Every node is briefly not ready when it starts, and has the not-ready taint meanwhile.
        if (problem.Type == ProblemResponse.NotReady && !isDue && !isTainted)
        {
            return new NodeResponse(node, problem, null);
        }

        if (isWidespread)
        {
            return new NodeResponse(node, problem, null) { Withheld = "most nodes report problems" };
        }

        if (!input.MayTaint)
        {
            return new NodeResponse(node, problem, null)
            {
                Withheld = "node taints are off; run 'trireme failover enable --only node-taints'",
            };
        }

        // The taint comes first: it keeps the replacements off this node.
        var isBroken = isDue && isTainted;
        return new NodeResponse(node, problem, problem.Type)
        {
            IllFor = illFor,
            IsBroken = isBroken,
            Withheld = isBroken ? WhyWithheld(node, problem, illFor, input) : null,
        };
    }

    private static string? WhyWithheld(Node node, NodeProblem problem, TimeSpan illFor, ResponseInput input)
    {
        if (input.IsPaused)
        {
            return "automation is paused; run 'trireme automation resume'";
        }

        if (!input.IsEnabled)
        {
            return "fast failover is off; run 'trireme failover enable'";
        }

        if (NodeEvacuation.IsInProgress(node, input.Now))
        {
            return null;
        }

        if (NewEvacuation(node, problem, input).Streak > MaxStreak)
        {
            return $"{MaxStreak} nodes were just evacuated for the same cause, so it may follow the pods";
        }

        // Pods that were moved only after this node fell ill did not cause that, so a few such nodes may share a turn.
        // With other problems, pods may still serve: they must not leave together, or count on the same free room.
        var onset = NodeProblems.TaintOf(node)?.TimeAdded;
        var ahead = Siblings(node, input).Where(other => WhyWaitFor(other, illFor, input.Now) is not null).ToList();
        var sharesTurn =
            problem.Type == NodeProblems.Network
            && ahead.Count < input.Nodes.Count / NodesPerEvacuation
            && ahead.TrueForAll(other => NodeEvacuation.Of(other)?.At > onset);
        return sharesTurn
            ? null
            : ahead.Select(other => WhyWaitFor(other, illFor, input.Now)).Min(StringComparer.Ordinal);
    }

    private static string? WhyWaitFor(Node other, TimeSpan illFor, DateTimeOffset now)
    {
        var isBackingOff =
            NodeEvacuation.Of(other) is { } last
            && last.IsWithin(Backoff.Exponential(s_backoff, NodeEvacuation.Turn, last.Streak - 1), now);
        if (isBackingOff || NodeEvacuation.IsInProgress(other, now))
        {
            return $"node {other.Metadata.Name} was just evacuated";
        }

        var isRebooting =
            other.Spec?.Unschedulable == true
            && other.Metadata.Annotations?.ContainsKey(FailoverAnnotations.CordonedFor) == true;
        var ready = other.Status?.Conditions?.Find(condition => condition.Type == NodeConditionType.Ready);
        var justWentDown =
            !other.IsReady()
            && NodeProblems.TaintOf(other) is null
            && now - ready?.LastTransitionTime < NodeEvacuation.Turn;

        // The wait is bounded: a drain may be waiting for these very pods, and a failed reboot keeps its cordon.
        return (isRebooting || justWentDown) && illFor < NodeEvacuation.Turn
            ? $"node {other.Metadata.Name} is rebooting or has just gone down"
            : null;
    }

    private static bool IsSilent(Node node) => node.Readiness() == "Unknown";

    private static IEnumerable<Node> Siblings(Node node, ResponseInput input) =>
        input.Nodes.Where(other => other.Metadata.Name != node.Metadata.Name);

    private sealed class History
    {
        private bool? _wasIll;
        private bool _isCounted;

        public TimeSpan IllFor { get; private set; }

        public TimeSpan WellFor { get; private set; }

        /// <summary>How often it fell ill and was tainted.</summary>
        public int Onsets { get; private set; }

        public void Observe(bool isIll, bool isSilent, bool isTainted, TimeSpan elapsed)
        {
            var observed = isIll == _wasIll ? elapsed : TimeSpan.Zero;
            _wasIll = isIll;
            if (isIll && isTainted && !_isCounted)
            {
                Onsets++;
            }

            _isCounted = isIll && (_isCounted || isTainted);
            WellFor = isIll || (isSilent && isTainted) ? TimeSpan.Zero : WellFor + observed;
            if (isIll)
            {
                IllFor += observed;
            }
            else if (!isTainted || isSilent)
            {
                IllFor = TimeSpan.Zero;
            }
        }

        /// <summary>Gives the node its full time to repair itself again.</summary>
        public void Excuse() => IllFor = TimeSpan.Zero;
    }
}
