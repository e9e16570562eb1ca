using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds the nodes that are lost, unhealthy, degraded or in maintenance.</summary>
internal sealed class NodeDiagnosis
{
    private const string ByNode = "node";

    private static readonly TimeSpan s_maintenanceLimit = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan s_joinTime = TimeSpan.FromMinutes(5);

    private readonly TimeProvider _time;
    private readonly PodDiagnosis _diagnosis;
    private readonly IIndexer<Pod> _pods;
    private readonly Func<IReadOnlyCollection<Node>> _troubled;
    private readonly ConcurrentDictionary<string, long> _cordonedAt = new();

    public NodeDiagnosis(ControllerContext context, Action changed)
    {
        _time = context.TimeProvider;
        _diagnosis = new PodDiagnosis(context.Informers);
        _pods = context.Informers.For<Pod>().Indexer;
        _pods.AddIndex(ByNode, static pod => string.IsNullOrEmpty(pod.Spec?.NodeName) ? [] : [pod.Spec.NodeName]);
        var nodes = context.Informers.For<Node>();
        _troubled = Indices.Subset(nodes.Indexer, "troubled", IsTroubled);
        nodes.AddEventHandler(
            new(TrackCordon, (_, node) => TrackCordon(node), node => _cordonedAt.TryRemove(node.Metadata.Name!, out _))
        );
        nodes.AddEventHandler(ResourceEventHandler.When<Node>(IsTroubled, changed));
    }

    /// <summary>Why a node cannot be relied on; null if it can.</summary>
    public static Cause? FailureOf(Node? node)
    {
        if (node is not { Metadata.Name: { } name })
        {
            return null;
        }

        var ready = node.Status?.Conditions?.Find(condition => condition.Type == NodeConditionType.Ready);
        var problem = NodeProblems.Of(node).FirstOrDefault(found => !IsMild(found));
        return (ready?.Status, problem) switch
        {
            ("Unknown", null) => new(Cause.NodeLost, $"node {name} has stopped reporting", name),
            ("Unknown", _) => new(
                Cause.NodeLost,
                $"node {name} has stopped reporting, and has {Describe(problem)}",
                name
            ),
            (_, not null) => new(problem.Type, $"node {name} has {Describe(problem)}", name),
            ("False", _) => new(
                Cause.NodeNotReady,
                $"node {name} is not ready: {Cause.Truncate(ready?.Message)}",
                name
            ),
            _ => null,
        };
    }

    /// <summary>The nodes that were cordoned recently, as in a drain or reboot.</summary>
    public HashSet<string> InMaintenance() =>
        [.. _cordonedAt.Where(node => _time.GetElapsedTime(node.Value) < s_maintenanceLimit).Select(node => node.Key)];

    public IEnumerable<Symptom> Symptoms()
    {
        var symptoms = _troubled().SelectMany(SymptomsOf).ToList();
        var failed = symptoms.Select(symptom => symptom.Cause.Node).OfType<string>().ToList();

        // The peers of a failed node complain about their paths to it.
        return symptoms.Where(symptom =>
            symptom.Kind != OutageKind.NodeDegraded || !failed.Exists(symptom.Cause.Mentions)
        );
    }

    private static string Describe(NodeProblem problem) =>
        new NodeProblem(problem.Type, Cause.Truncate(problem.Reason), Cause.Truncate(problem.Message)).ToString();

    private static bool IsMild(NodeProblem problem) =>
        problem.Reason is NodeProblems.Slow or NodeProblems.DependencyFailing;

    private static bool IsTroubled(Node node) => FailureOf(node) is not null || MildProblemsOf(node).Any();

    private static IEnumerable<NodeProblem> MildProblemsOf(Node node) =>
        NodeProblems
            .Of(node)
            .Where(IsMild)
            .Concat(
                from condition in node.Status?.Conditions ?? []
                where condition.Status == "True"
                where condition.Type is "DiskPressure" or "MemoryPressure" or "PIDPressure" or NodeProblems.DiskFilling
                select new NodeProblem(condition.Type!, condition.Reason ?? "", condition.Message ?? "")
            );

    private IEnumerable<Symptom> SymptomsOf(Node node)
    {
        var subject = Subject.Of(node);
        var pods = _pods.ByIndex(ByNode, subject.Name).Where(pod => !pod.IsTerminal());
        if (FailureOf(node) is not { } cause)
        {
            // Load or a dependency usually affects many nodes alike, so they share one outage.
            return MildProblemsOf(node)
                .DistinctBy(problem => problem.Type)
                .Select(problem => new Symptom(
                    subject,
                    new(problem.Type, $"node {subject.Name} has {Describe(problem)}"),
                    OutageKind.NodeDegraded
                )
                {
                    Instance = problem.Type,
                    Root = Subject.Part(problem.Type),
                    Dependents = [.. pods.Select(_diagnosis.ApplicationOf).Distinct()],
                });
        }

        var type = cause.Reason is Cause.NodeLost or Cause.NodeNotReady ? NodeConditionType.Ready : cause.Reason;
        return
        [
            new(subject, cause, cause.Reason == Cause.NodeLost ? OutageKind.NodeLost : OutageKind.NodeUnhealthy)
            {
                Since = node.Status?.Conditions?.Find(condition => condition.Type == type)?.LastTransitionTime,
                Dependents =
                [
                    .. pods.Where(pod => _diagnosis.NodeFailureOf(pod) is not null)
                        .Select(_diagnosis.ApplicationOf)
                        .Distinct(),
                ],
                IsExpected =
                    cause.Reason == Cause.NodeNotReady
                    && _time.GetUtcNow() - node.Metadata.CreationTimestamp < s_joinTime,
            },
        ];
    }

    private void TrackCordon(Node node)
    {
        if (node.Spec?.Unschedulable == true)
        {
            _cordonedAt.TryAdd(node.Metadata.Name!, _time.GetTimestamp());
        }
        else
        {
            _cordonedAt.TryRemove(node.Metadata.Name!, out _);
        }
    }
}
