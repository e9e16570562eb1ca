using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Carries out the decisions of <see cref="ResponsePolicy"/>. One step runs at a time.</summary>
internal sealed class ProblemResponder(ControllerContext context, NodeDisruption disruption, ILogger logger)
{
    // Replacements are scheduled meanwhile, so the next plan sees the room that they take.
    private static readonly TimeSpan s_planInterval = TimeSpan.FromSeconds(10);

    private readonly EvacuationPlanner _planner = new(context, disruption);
    private readonly IEventRecorder _events = context.EventRecorder("node-controller");
    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<Namespace> _namespaces = context.Informers.For<Namespace>().Indexer;
    private readonly Func<IReadOnlyCollection<Node>> _unhealthy = Indices.Subset(
        context.Informers.For<Node>().Indexer,
        "needs-response",
        static node => NodeProblems.TaintOf(node) is not null || ProblemResponse.ProblemOf(node) is not null
    );

    private Dictionary<string, Progress> _progress = [];
    private volatile ResponsePolicy _policy = new();
    private long _steppedAt;

    public bool HasWork => !_policy.IsIdle || _unhealthy().Count > 0;

    private TimeProvider Time => context.TimeProvider;

    /// <summary>Restarts all waits, after a time in which this process could not observe the nodes.</summary>
    public void Reset()
    {
        _policy = new ResponsePolicy();
        disruption.SetBroken([]);
    }

    public async Task StepAsync(CancellationToken cancellationToken)
    {
        var responses = Decide(_nodes.List());
        disruption.SetBroken(responses.Where(response => response.IsBroken).Select(NameOf));
        _progress = responses
            .Where(response => response is not { Problem: null, Taint: null })
            .Select(NameOf)
            .ToDictionary(name => name, name => _progress.GetValueOrDefault(name) ?? new Progress());

        // A node that has had its turn lets the others go first.
        foreach (var response in responses.OrderBy(response => NodeEvacuation.Of(response.Node)?.At))
        {
            try
            {
                await RespondAsync(response, cancellationToken);
            }
            catch (ApiException error) when (error.IsConflict || error.IsNotFound)
            {
                logger.LogDebug("Node {Node} has changed: {Reason}", NameOf(response), error.Message);
            }
        }
    }

    private static string NameOf(NodeResponse response) => response.Node.Metadata.Name!;

    private List<NodeResponse> Decide(IReadOnlyCollection<Node> nodes)
    {
        var elapsed = Time.GetElapsedTime(_steppedAt);
        _steppedAt = Time.GetTimestamp();
        return _policy.Decide(InputOf(nodes), elapsed);
    }

    private ResponseInput InputOf(IReadOnlyCollection<Node> nodes)
    {
        var settings = _namespaces.Get(null, FailoverSwitches.NamespaceName)?.Metadata;
        var switches = FailoverSwitches.Of(settings);
        return new ResponseInput(nodes, Time.GetUtcNow(), switches.FastFailover, context.Options.IsAutomationPaused())
        {
            HasWorkloads = _planner.HasWorkloads,
            MayTaint = FailoverSwitch.NodeTaints.IsOn(settings),
        };
    }

    private async Task RespondAsync(NodeResponse response, CancellationToken cancellationToken)
    {
        if (response.Withheld is { } reason)
        {
            Explain(response, response.Node, "EvacuationWithheld", $"Pods stay on node {NameOf(response)}: {reason}");
        }

        if (response.Taint != NodeProblems.TaintOf(response.Node)?.Value)
        {
            await SetTaintAsync(response, cancellationToken);
        }
        else if (response.MayEvacuate)
        {
            var progress = _progress[NameOf(response)];
            var isDue = progress.PlannedAt is not { } plannedAt || Time.GetElapsedTime(plannedAt) >= s_planInterval;
            if (isDue)
            {
                await EvacuateAsync(response, cancellationToken);
                progress.PlannedAt = Time.GetTimestamp();
            }
        }
    }

    private async Task SetTaintAsync(NodeResponse response, CancellationToken cancellationToken)
    {
        var (node, name) = (response.Node, NameOf(response));
        var current = NodeProblems.TaintOf(node);
        var taints = (node.Spec?.Taints ?? []).FindAll(taint => taint != current);
        if (response.Taint is { } value)
        {
            var since = current?.TimeAdded ?? Time.GetUtcNow();
            taints.Add(
                new Taint
                {
                    Key = NodeProblems.Taint,
                    Value = value,
                    Effect = TaintEffect.NoSchedule,
                    TimeAdded = since,
                }
            );
        }

        var patch = NodeLifecycleController.TaintsPatch(node, taints);
        await context.Client.PatchAsync<Node>(null, name, patch, null, cancellationToken);
        if (ProblemResponse.For(response.Taint) is { } taken)
        {
            var traffic = taken.AvoidsTraffic ? ", and Services avoid it" : "";
            Announce(node, "Warning", "NodeUnhealthy", $"Node {name} gets no new pods{traffic}: {response.Problem}");
        }
        else if (response.Problem is null)
        {
            Announce(node, "Normal", "NodeRestored", $"Node {name} has recovered, and gets pods and traffic again");
        }
    }

    private async Task EvacuateAsync(NodeResponse response, CancellationToken cancellationToken)
    {
        var choices = await _planner.PlanAsync(response, cancellationToken);
        var movesAny = choices.Exists(choice => choice.WhyStays is null);
        if (movesAny && !await TakeTurnAsync(response, cancellationToken))
        {
            return;
        }

        foreach (var (pod, whyStays) in choices)
        {
            if ((whyStays ?? await EvictAsync(pod, response, cancellationToken)) is { } reason)
            {
                Explain(response, pod, "NotEvacuated", $"The pod stays on unhealthy node {NameOf(response)}: {reason}");
            }
        }
    }

    // The cache may lack a recovery, a reboot's cordon or another evacuation, so this decides again without it.
    private async Task<bool> TakeTurnAsync(NodeResponse planned, CancellationToken cancellationToken)
    {
        var name = NameOf(planned);
        var nodes = (await context.Client.Confirmed().ListAsync<Node>(null, null, cancellationToken)).Items;
        var current = Decide(nodes).Find(response => NameOf(response) == name);
        if (current is not { MayEvacuate: true, Node: var node, Problem: { } problem } || problem.Type != planned.Taint)
        {
            return false;
        }

        if (!NodeEvacuation.IsInProgress(node, Time.GetUtcNow()))
        {
            var evacuation = ResponsePolicy.NewEvacuation(node, problem, InputOf(nodes));
            var patch = GuardedPatch.Of(node.Metadata, thisVersionOnly: true, metadata: json =>
            {
                json.WriteStartObject("annotations"u8);
                json.WriteString(NodeEvacuation.Annotation, evacuation.ToString());
                json.WriteEndObject();
            });
            await context.Client.PatchAsync<Node>(null, name, Patch.Merge(patch), null, cancellationToken);
            Announce(node, "Warning", "NodeEvacuating", $"Moving pods off node {name}: {problem}");
        }

        return true;
    }

    /// <returns>Why the API refused; null if the pod is leaving.</returns>
    private async Task<string?> EvictAsync(Pod pod, NodeResponse response, CancellationToken cancellationToken)
    {
        var message = $"Moving the pod because node {NameOf(response)} has {response.Problem}";
        var condition = new PodCondition
        {
            Type = PodConditionType.DisruptionTarget,
            Status = "True",
            Reason = "NodeUnhealthy",
            Message = message,
            LastTransitionTime = Time.GetUtcNow(),
        };
        try
        {
            await context.Client.PatchStatusAsync(new PodStatusPatch(pod, condition), cancellationToken);
            var request = new DeleteRequest(PreconditionUid: pod.Metadata.Uid);
            await context.Client.DeleteAsync<Pod>(
                pod.Metadata.Namespace,
                pod.Metadata.Name!,
                request,
                cancellationToken
            );
        }
        catch (ApiException error)
        {
            // A webhook that protects one pod must not hold up the others.
            return error.IsNotFound || error.IsConflict ? null : error.Message;
        }

        _events.Event(pod, "Warning", "Evacuated", message);
        context.Metrics.CountFastEviction();
        return null;
    }

    private void Explain(NodeResponse response, IKubernetesObject subject, string reason, string message)
    {
        var explained = _progress[NameOf(response)].Explained;
        if (explained.GetValueOrDefault(subject.Metadata.Uid!) != message)
        {
            explained[subject.Metadata.Uid!] = message;
            _events.Event(subject, "Warning", reason, message);
        }
    }

    private void Announce(Node node, string type, string reason, string message)
    {
        logger.LogInformation("{Step}", message);
        _events.Event(node, type, reason, message);
    }

    private sealed class Progress
    {
        public long? PlannedAt { get; set; }

        /// <summary>The last explanation for the node and each of its pods, by UID.</summary>
        public Dictionary<string, string> Explained { get; } = [];
    }
}
