using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Deployments;

/// <summary>The ReplicaSet that a new revision can fall back to.</summary>
/// <param name="Uid">Its UID.</param>
/// <param name="Revision">Its revision.</param>
/// <param name="Verdict">Null while the new revision is only watched. Otherwise this ReplicaSet runs in its place.</param>
internal sealed record Fallback(string Uid, long Revision, ReleaseVerdict? Verdict)
{
    /// <summary>The type of a Deployment's condition, and the reason of its event.</summary>
    public const string RolledBack = "RolledBack";

    /// <summary>Whether a rolling update must remove no old pod, because a verdict is deferred.</summary>
    public bool KeepsPods { get; init; }

    public string Message => $"it was rolled back to revision {Revision}, because {Verdict?.Message}";
}

/// <summary>Watches the rollouts of Deployments that have opted in, and decides to roll them back.</summary>
/// <remarks>The spec is never changed, because a GitOps tool would undo that. The only stored state is a <see cref="FallbackMark"/>.</remarks>
internal sealed class ReleaseGuard
{
    private readonly ControllerContext _context;
    private readonly IEventRecorder _events;
    private readonly IIndexer<Namespace> _namespaces;
    private readonly ReleaseJudge _judge;
    private readonly IIndexer<Pod> _pods;

    public ReleaseGuard(ControllerContext context, IEventRecorder events)
    {
        (_context, _events) = (context, events);
        _namespaces = context.Informers.For<Namespace>().Indexer;
        _pods = context.Informers.For<Pod>().Indexer;
        _judge = new(context, events);
    }

    public static string? ChoiceOf(ObjectMeta? metadata) =>
        metadata?.Annotations?.GetValueOrDefault(FailoverAnnotations.AutoRollback);

    /// <summary>Runs before each step of a rollout, and replaces the ReplicaSet that it writes.</summary>
    /// <returns>Null if nothing is watched.</returns>
    public async Task<Fallback?> ReviewAsync(
        Deployment deployment,
        List<ReplicaSet> replicaSets,
        CancellationToken cancellationToken
    )
    {
        var home = _namespaces.Get(null, deployment.Metadata.Namespace!)?.Metadata;
        var isWanted = (ChoiceOf(deployment.Metadata) ?? ChoiceOf(home)) == "true";
        if (!isWanted && replicaSets.TrueForAll(replicaSet => FallbackMark.Of(replicaSet) is null))
        {
            return null;
        }

        var release = ReplicaSetRevisions.FindNew(deployment, replicaSets);
        var others = replicaSets.FindAll(replicaSet => replicaSet != release);
        var revision = Math.Max(
            others.Select(ReplicaSetRevisions.Of).DefaultIfEmpty().Max() + 1,
            release is null ? 0 : ReplicaSetRevisions.Of(release)
        );
        var now = _context.TimeProvider.GetUtcNow();
        var fallback = others.Find(replicaSet => FallbackMark.Of(replicaSet)?.Revision == revision);
        if (fallback is null)
        {
            return isWanted && LastGood(others, replicaSets) is { } good
                ? await WriteAsync(good, new(revision, now, StartupSecondsOf(good)))
                : null;
        }

        var mark = FallbackMark.Of(fallback)!;
        var pods = release is null ? [] : ActivePods(release);
        var evidence = mark.Verdict is null ? _judge.Observe(deployment, pods, mark, now) : null;
        if (!isWanted || (evidence is not null && _judge.EndsWatch(deployment, evidence, now)))
        {
            await WriteAsync(fallback, null);
            return null;
        }

        // If the old pods fail too, the cause is not the release.
        var mayAct =
            release is not null
            && 2 * fallback.AvailableReplicas() >= fallback.Replicas()
            && !deployment.Spec!.Paused
            && !_context.Options.IsAutomationPaused();
        if (mayAct && evidence is not null && _judge.Judge(deployment, pods, evidence, now) is { } verdict)
        {
            var rollback = await WriteAsync(fallback, mark with { Verdict = verdict });
            _events.Event(
                deployment,
                "Warning",
                Fallback.RolledBack,
                $"Revision {revision} failed: {rollback.Message}",
                ReleaseJudge.EventField
            );
            return rollback;
        }

        return new(fallback.Metadata.Uid!, ReplicaSetRevisions.Of(fallback), mark.Verdict)
        {
            KeepsPods = mayAct && evidence is not null && _judge.IsInDoubt(deployment, pods, evidence, now),
        };

        async Task<Fallback> WriteAsync(ReplicaSet replicaSet, FallbackMark? changed)
        {
            var copy = replicaSet.Clone();
            var annotations = copy.Metadata.Annotations ??= [];
            annotations.Remove(FallbackMark.Annotation);
            if (changed is not null)
            {
                annotations[FallbackMark.Annotation] = changed.ToString();
            }

            replicaSets[replicaSets.IndexOf(replicaSet)] = await _context.Client.UpdateAsync(copy, cancellationToken);
            return new(copy.Metadata.Uid!, ReplicaSetRevisions.Of(copy), changed?.Verdict);
        }
    }

    // Of overlapping rollouts the oldest has proved itself. If nothing serves, there is nothing to go back to.
    private static ReplicaSet? LastGood(List<ReplicaSet> candidates, List<ReplicaSet> all)
    {
        var failed = all.Select(FallbackMark.Of)
            .Where(mark => mark?.Verdict is not null)
            .Select(mark => mark!.Revision)
            .ToHashSet();
        return candidates
            .Where(replicaSet =>
                replicaSet.AvailableReplicas() > 0 && !failed.Contains(ReplicaSetRevisions.Of(replicaSet))
            )
            .MinBy(ReplicaSetRevisions.Of);
    }

    // The shortest, because a pod may have been unready since it started.
    private int StartupSecondsOf(ReplicaSet replicaSet)
    {
        var startup = ActivePods(replicaSet)
            .Where(pod => pod.IsReady())
            .Min(pod => pod.Condition("Ready")!.LastTransitionTime - pod.Status!.StartTime);
        return (int)Math.Clamp(startup?.TotalSeconds ?? 0, 0, ReleaseJudge.Probation.TotalSeconds);
    }

    private List<Pod> ActivePods(ReplicaSet replicaSet) =>
        [.. _pods.ByIndex(ControllerRefManager.ControllerIndex, replicaSet.Metadata.Uid!).Where(pod => pod.IsActive())];
}
