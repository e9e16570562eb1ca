using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Deployments;

/// <summary>Decides whether a watched release has passed or failed, from the times in which nothing else was wrong.</summary>
internal sealed class ReleaseJudge
{
    /// <summary>The reason of the event about a release that fails during a disturbance.</summary>
    public const string Deferred = "RollbackDeferred";

    /// <summary>Gives events about a release their own rate limit. Scaling events soon use up the Deployment's.</summary>
    public const string EventField = "spec.template";

    // The ingress needs about 10 s to report a release that fails from the start.
    private static readonly TimeSpan s_provenAfter = TimeSpan.FromSeconds(15);

    // The ingress repeats a complaint every 30 s.
    private static readonly TimeSpan s_complaintTime = TimeSpan.FromSeconds(45);

    private readonly IEventRecorder _events;
    private readonly IIndexer<Event> _complaints;
    private readonly NodeDisturbances _nodes;
    private readonly ServiceDisturbances _services;
    private readonly Disturbance _restart;
    private readonly ConcurrentDictionary<string, ReleaseEvidence> _evidence = new();

    public ReleaseJudge(ControllerContext context, IEventRecorder events)
    {
        (_events, _nodes) = (events, new(context));
        _services = new(context, _nodes);
        _restart = new(context.TimeProvider.GetUtcNow(), "the controller manager restarted");
        var options = new ListOptions
        {
            FieldSelector = $"source={ClusterDefaults.IngressEventSource},reason={FailoverAnnotations.ReleaseFailing}",
        };
        _complaints = context.Informers.Filtered<Event>(null, options).Indexer;
        context
            .Informers.For<Deployment>()
            .AddEventHandler(
                new ResourceEventHandler<Deployment>(OnDelete: deleted =>
                    _evidence.TryRemove(deleted.Metadata.Uid!, out _)
                )
            );
    }

    /// <summary>How long a release is still watched when its rollout is complete.</summary>
    public static TimeSpan Probation { get; } = TimeSpan.FromMinutes(5);

    /// <summary>Brings a release's evidence up to date.</summary>
    public ReleaseEvidence Observe(Deployment deployment, List<Pod> pods, FallbackMark mark, DateTimeOffset now)
    {
        if (!_evidence.TryGetValue(deployment.Metadata.Uid!, out var evidence) || evidence.Mark != mark)
        {
            _evidence[deployment.Metadata.Uid!] = evidence = new(mark);
        }

        // A rollout that is stuck gets its verdict in the end, however restless the cluster is.
        var lastStep = pods.Select(pod => pod.Metadata.CreationTimestamp).Append(mark.Since).Max();
        if (CompletionOf(deployment, mark) is not null || now - lastStep < Disturbance.MaxDelay)
        {
            evidence.Add(_nodes.Latest);
            evidence.Add(_services.LatestFor(deployment, mark.Since));
            evidence.Add(mark.Since < _restart.End ? _restart : null);
        }

        if (!evidence.Counts(now))
        {
            evidence.Discard(pods);
        }

        return evidence;
    }

    /// <summary>Whether the release stays for good. Warns if it could not be judged.</summary>
    public bool EndsWatch(Deployment deployment, ReleaseEvidence evidence, DateTimeOffset now)
    {
        var completed = CompletionOf(deployment, evidence.Mark);

        // After a disturbance, a container's back-off can outlast the probation.
        var isRecovering = evidence.Excuse is not null && deployment.Status?.AvailableReplicas < deployment.Replicas();
        var hasPassed = evidence.Elapsed(completed, now) > Probation && !isRecovering;
        var hasExpired = !hasPassed && now - completed > Disturbance.MaxDelay;
        if (hasExpired)
        {
            _events.Event(
                deployment,
                "Warning",
                "ReleaseNotJudged",
                $"Revision {evidence.Mark.Revision} stays without a verdict, because {evidence.Excuse?.Cause}. Check that it works",
                EventField
            );
        }

        return hasPassed || hasExpired;
    }

    /// <summary>Whether the release has failed during a disturbance, and has had no time since to fail again.</summary>
    public bool IsInDoubt(Deployment deployment, List<Pod> pods, ReleaseEvidence evidence, DateTimeOffset now) =>
        !evidence.Counts(now - s_complaintTime) && FindFailure(deployment, pods, new(evidence.Mark), now) is not null;

    /// <returns>Null unless the release is to be rolled back now.</returns>
    public ReleaseVerdict? Judge(Deployment deployment, List<Pod> pods, ReleaseEvidence evidence, DateTimeOffset now)
    {
        pods = pods.FindAll(pod => !_nodes.IsOnFailedNode(pod));
        if (!evidence.Counts(now))
        {
            if (!evidence.IsDeferralReported && FindFailure(deployment, pods, new(evidence.Mark), now) is { } failure)
            {
                evidence.IsDeferralReported = true;
                _events.Event(
                    deployment,
                    "Normal",
                    Deferred,
                    $"Revision {evidence.Mark.Revision} is not judged for now, because {evidence.Excuse!.Cause}: {failure.Message}",
                    EventField
                );
            }

            return null;
        }

        // Unlike the counts of replicas, the condition stays while the Deployment is scaled.
        var hasServedWell =
            ProgressOf(deployment) is { Reason: DeploymentConditions.NewReplicaSetAvailable } progress
            && now - progress.LastUpdateTime > s_provenAfter;
        return FindFailure(deployment, pods, evidence, now) is { } verdict && (!hasServedWell || evidence.Confirm(now))
            ? verdict
            : null;
    }

    private static DeploymentCondition? ProgressOf(Deployment deployment) =>
        DeploymentConditions.Find(deployment.Status, DeploymentConditionType.Progressing);

    /// <summary>When the rollout was complete; null if it is not.</summary>
    private static DateTimeOffset? CompletionOf(Deployment deployment, FallbackMark mark)
    {
        var progress = ProgressOf(deployment);
        var isRolledOut =
            deployment.Status is { } status
            && status.ObservedGeneration >= deployment.Metadata.Generation
            && (status.Replicas, status.UpdatedReplicas) == (deployment.Replicas(), deployment.Replicas())
            && progress?.Reason is null or DeploymentConditions.NewReplicaSetAvailable;

        // The condition can still be that of the previous rollout.
        var finished = progress?.LastUpdateTime > mark.Since ? progress.LastUpdateTime : mark.Since;
        return isRolledOut ? finished : null;
    }

    private ReleaseVerdict? FindFailure(
        Deployment deployment,
        List<Pod> pods,
        ReleaseEvidence evidence,
        DateTimeOffset now
    )
    {
        var allowed = ProbeTimes.Startup(deployment.Spec!.Template!.Spec).TotalSeconds;
        var startup = TimeSpan.FromSeconds(Math.Max(allowed, 2.0 * evidence.Mark.StartupSeconds));
        if (ReleaseVerdict.Of(pods, deployment.Spec.Template.Spec!, startup, evidence, now) is { } verdict)
        {
            return verdict;
        }

        var complaint = _complaints
            .List(deployment.Metadata.Namespace!)
            .Where(warning => evidence.Counts(warning.LastTimestamp))
            .FirstOrDefault(warning => pods.Exists(pod => pod.Metadata.Uid == warning.InvolvedObject?.Uid));
        if (complaint is not null)
        {
            return new("RequestsFailing", complaint.Message ?? "");
        }

        var isStuck =
            ProgressOf(deployment) is { Reason: DeploymentConditions.TimedOut } progress
            && progress.LastUpdateTime > evidence.Mark.Since
            && evidence.Counts(now - DeploymentConditions.Deadline(deployment));
        return isStuck ? new(DeploymentConditions.TimedOut, "it made no progress within its deadline") : null;
    }
}
