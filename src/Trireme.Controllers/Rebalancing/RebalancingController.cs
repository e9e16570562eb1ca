using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Moves apart the replicas of stateless Deployments that share a node or zone, one at a time.</summary>
/// <remarks>
/// A move adds a <see cref="SurgePod"/> to the ReplicaSet and evicts the original once that is available. The surge
/// pod is the move's only stored state. To a version without rebalancing it is one replica too many.
/// </remarks>
internal sealed class RebalancingController : Controller
{
    private const int NodesPerScanInterval = 100;

    private static readonly NamespacedName s_cluster = new("", "cluster");
    private static readonly TimeSpan s_scanInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_moveInterval = TimeSpan.FromSeconds(1);

    private readonly ClusterView _cluster;
    private readonly MoveWriter _writer;
    private readonly IEventRecorder _events;
    private readonly long _started;
    private NodeStability _stability = new();
    private Dictionary<string, MovePacing> _pacing = [];

    // A surge pod that the cache may not show yet.
    private Pod? _created;

    public RebalancingController(ControllerContext context)
        : base("rebalancing-controller", context, 1)
    {
        _cluster = new ClusterView(context.Informers);
        _events = context.EventRecorder(Name);
        _writer = new MoveWriter(Client, new PodControl(Client, _events, context.NewRandom()));
        _started = Time.GetTimestamp();
        context
            .Informers.For<Pod>()
            .AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (before, _) => OnPod(before), OnPod));

        void OnPod(Pod pod)
        {
            if (ClusterView.IsSurge(pod))
            {
                Queue.Add(s_cluster);
            }
        }
    }

    /// <summary>Cluster DNS is spread even in a cluster that has rebalancing turned off.</summary>
    public bool MovesClusterDns { get; init; } = true;

    public bool MovesOtherWorkloads { get; init; } = true;

    private TimeSpan Elapsed => Time.GetElapsedTime(_started);

    protected override void OnTermStarted()
    {
        ForgetObservations();
        Queue.Add(s_cluster);
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        var isActive = !Context.Options.IsAutomationPaused();
        if (isActive)
        {
            Observe();
        }
        else
        {
            ForgetObservations();
        }

        if (
            _created is not null
            && !_cluster.Contains(_created)
            && await _writer.ReadAsync(_created, cancellationToken) is not null
        )
        {
            return ReconcileResult.After(s_moveInterval);
        }

        _created = null;
        var surges = _cluster.Surges();
        foreach (var surge in surges)
        {
            await ContinueAsync(surge, isActive, cancellationToken);
        }

        if (isActive && surges.Count == 0 && NextMove() is { } move)
        {
            await StartAsync(move, cancellationToken);
        }

        var isMoving = surges.Count > 0 || _created is not null;
        var scanInterval = s_scanInterval * Math.Clamp(_cluster.Nodes.Count / NodesPerScanInterval, 1, 6);
        return ReconcileResult.After(isMoving ? s_moveInterval : scanInterval);
    }

    private void ForgetObservations()
    {
        _stability = new NodeStability();
        _pacing.Clear();
    }

    private void Observe()
    {
        var now = Elapsed;
        _stability.Observe(_cluster.Nodes.List(), now);
        var deployments = _cluster.Deployments.List().Where(MayMove).ToList();
        _pacing = deployments.ToDictionary(
            deployment => deployment.Metadata.Uid!,
            deployment => PacingOf(deployment) ?? new MovePacing()
        );
        foreach (var deployment in deployments)
        {
            PacingOf(deployment)!.Observe(deployment.Metadata.ResourceVersion, _stability.Arrivals, now);
        }
    }

    private bool MayMove(Deployment deployment) =>
        FailoverOwner.IsClusterDns(deployment) ? MovesClusterDns : MovesOtherWorkloads && _cluster.IsEnabled;

    private MovePacing? PacingOf(Deployment deployment) => _pacing.GetValueOrDefault(deployment.Metadata.Uid!);

    private int Attempts(Workload workload) => PacingOf(workload.Deployment)?.Attempts ?? 0;

    private Move? NextMove()
    {
        var targets = _cluster.Nodes.List().Where(_stability.IsStable).Select(_cluster.TargetOf).ToList();
        return _cluster
            .Deployments.List()
            .Where(deployment => PacingOf(deployment)?.IsDue(Elapsed) == true)
            .Select(_cluster.WorkloadOf)
            .OfType<Workload>()
            .Select(workload => MovePlanner.Plan(workload, targets, isRetry: Attempts(workload) > 0))
            .OfType<Move>()
            .OrderBy(move => Attempts(move.Workload))
            .ThenBy(move => move.Workload.StartsSlowly)
            .ThenByDescending(move => move.Exposure)
            .ThenBy(move => move.Replica.Pod.Metadata.Name, StringComparer.Ordinal)
            .FirstOrDefault();
    }

    private async Task StartAsync(Move move, CancellationToken cancellationToken)
    {
        var deployment = move.Workload.Deployment;
        var (original, node) = (move.Replica.Pod.Metadata.Name, move.Replica.Node.Metadata.Name);
        PacingOf(deployment)?.Start(Elapsed);
        _created = _writer.SurgeFor(move);
        try
        {
            await Client.CreateAsync(_created, cancellationToken);
            var surge = _created.Metadata.Name;
            Report(deployment, "Normal", "Rebalancing", $"Starting pod {surge} to replace {original} on node {node}");
        }
        catch (ApiException error) when (!error.IsConflict)
        {
            Abandon(deployment, $"Pod {original} stays: {error.Message}");
        }
    }

    private async Task ContinueAsync(Pod surge, bool isActive, CancellationToken cancellationToken)
    {
        var deployment = _cluster.DeploymentOf(surge);
        if (_cluster.OriginalOf(surge) is not { } original)
        {
            await FinishAsync(surge, deployment, cancellationToken);
            return;
        }

        var failure =
            isActive && (deployment is null || MayMove(deployment))
                ? await AdvanceAsync(surge, original, deployment, cancellationToken)
                : "rebalancing is disabled or paused";

        if (failure is not null && await _writer.TryUndoAsync(surge, original, cancellationToken))
        {
            Abandon(deployment, $"Pod {original.Metadata.Name} stays: {failure}");
        }
    }

    /// <returns>Why the move must be undone, or null.</returns>
    private async Task<string?> AdvanceAsync(
        Pod surge,
        Pod original,
        Deployment? deployment,
        CancellationToken cancellationToken
    )
    {
        if (deployment is null || _cluster.WorkloadOf(deployment) is not { } workload)
        {
            return "the Deployment changed or is not fully available";
        }

        var now = Time.GetUtcNow();
        var target = _cluster.NodeOf(surge) is { } node && _stability.IsHealthy(node) ? node : null;
        var failure = MoveProgress.Failure(surge, target, workload, Attempts(workload), now);
        if (failure is not null || !MoveProgress.IsAvailable(surge, deployment, now))
        {
            return failure;
        }

        return
            await _writer.TryEvictAsync(original, surge, cancellationToken) is { } refusal
            && MoveProgress.IsEvictionOverdue(surge, deployment, now)
            ? $"its eviction was refused: {refusal.Message}"
            : null;
    }

    private async Task FinishAsync(Pod surge, Deployment? deployment, CancellationToken cancellationToken)
    {
        var node = surge.Spec?.NodeName;
        if (await _writer.FinishAsync(surge, cancellationToken) && deployment is not null && surge.IsReady())
        {
            PacingOf(deployment)?.Succeed(deployment.Replicas(), Elapsed);
            Context.Metrics.CountMove("completed");
            Report(deployment, "Normal", "Rebalanced", $"Moved a replica to node {node} as pod {surge.Metadata.Name}");
        }
    }

    private void Abandon(Deployment? deployment, string message)
    {
        Context.Metrics.CountMove("abandoned");
        if (deployment is not null)
        {
            PacingOf(deployment)?.BackOff(Elapsed);
            Report(deployment, "Warning", "RebalanceAbandoned", message);
        }
    }

    private void Report(Deployment deployment, string type, string reason, string message)
    {
        Logger.LogInformation("{Deployment}: {Message}", NamespacedName.Of(deployment), message);
        _events.Event(deployment, type, reason, message);
    }
}
