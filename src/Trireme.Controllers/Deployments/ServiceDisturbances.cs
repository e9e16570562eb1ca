using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Deployments;

/// <summary>Notes when a Service loses its last ready pod or a stateful one. Standbys do so too. Thread-safe.</summary>
/// <remarks>Manifests do not say what an application depends on, so this errs towards excusing a release.</remarks>
internal sealed class ServiceDisturbances
{
    private const int CrashLoopRestarts = 3;

    private static readonly TimeSpan s_stableAfter = TimeSpan.FromMinutes(5);

    // For an outage that began before the release, or of which nothing shows that it concerns the Deployment.
    private static readonly TimeSpan s_doubtfulLimit = TimeSpan.FromMinutes(5);

    // A stateless pod that is not back by then may be the release's victim, or was stopped on purpose.
    private static readonly TimeSpan s_replacementLimit = TimeSpan.FromMinutes(2);

    private readonly TimeProvider _time;
    private readonly DateTimeOffset _started;
    private readonly NodeDisturbances _nodes;
    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<Service> _services;
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Loss> _lossByServiceUid = [];
    private bool _hasEarlierLosses;

    public ServiceDisturbances(ControllerContext context, NodeDisturbances nodes)
    {
        var (pods, services) = (context.Informers.For<Pod>(), context.Informers.For<Service>());
        (_time, _started) = (context.TimeProvider, context.TimeProvider.GetUtcNow());
        (_nodes, _pods, _services) = (nodes, pods.Indexer, services.Indexer);
        pods.AddEventHandler(new ResourceEventHandler<Pod>(OnUpdate: OnPodChanged, OnDelete: OnPodDeleted));
        services.AddEventHandler(new ResourceEventHandler<Service>(OnDelete: Forget));
    }

    /// <summary>The last disturbance of a Service that the Deployment may use.</summary>
    /// <param name="deployment">Its own pods do not count.</param>
    /// <param name="released">When its rollout began.</param>
    public Disturbance? LatestFor(Deployment deployment, DateTimeOffset released)
    {
        var own = LabelRequirements.Of(deployment.Spec!.Selector);
        lock (_lock)
        {
            FindEarlierLosses();
            return _lossByServiceUid
                .Values.Where(loss => released - loss.Time < Disturbance.MaxDelay && MayUse(loss))
                .Select(loss => new Disturbance(
                    EndOf(loss, isOlder: loss.Time < released, IsNear(loss)),
                    $"Service {loss.Namespace}/{loss.Service.Metadata.Name} lost pod {loss.Pod.Metadata.Name}"
                ))
                .MaxBy(disturbance => disturbance.End);
        }

        bool MayUse(Loss loss) =>
            loss.Namespace == deployment.Metadata.Namespace
                ? !own.Matches(loss.Pod.Metadata.Labels)
                : (IsStateful(loss.Pod) && !IsCrashLooping(loss.Pod, loss.Time))
                    || loss.Namespace == "kube-system"
                    || IsNear(loss);

        bool IsNear(Loss loss) =>
            loss.Namespace == deployment.Metadata.Namespace
            || TemplateText.Mentions(deployment.Spec.Template?.Spec, $"{loss.Service.Metadata.Name}.{loss.Namespace}");
    }

    // Such a pod may be a primary, which its ready siblings do not replace at once.
    private static bool IsStateful(Pod pod) =>
        OwnerReferences.ControllerOf(pod)?.Kind == "StatefulSet"
        || pod.Spec?.Volumes?.Exists(volume => volume.PersistentVolumeClaim is not null) == true;

    // Most clusters have such a pod somewhere, and it must not excuse every release.
    private static bool IsCrashLooping(Pod pod, DateTimeOffset time) =>
        Restarts(pod) >= CrashLoopRestarts && time - ReadinessChanged(pod) < s_stableAfter;

    private static bool Serves(Pod pod) => pod.IsActive() && pod.IsReady();

    private static bool Selects(Service service, Pod pod) =>
        service.Spec?.Selector is { Count: > 0 } selector
        && selector.All(label => pod.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value);

    private static int Restarts(Pod pod) =>
        pod.Status?.ContainerStatuses?.Sum(container => container.RestartCount) ?? 0;

    private static DateTimeOffset? ReadinessChanged(Pod pod) => pod.Condition("Ready")?.LastTransitionTime;

    private void OnPodChanged(Pod old, Pod pod)
    {
        if (!Serves(old))
        {
            return;
        }

        if (!Serves(pod) || Restarts(pod) > Restarts(old))
        {
            Note(old, _time.GetUtcNow());
        }
        else if (
            old.Metadata.Labels?.Any(label => pod.Metadata.Labels?.GetValueOrDefault(label.Key) != label.Value) == true
        )
        {
            // Database operators switch over by moving a label.
            Note(old, _time.GetUtcNow(), relabelled: pod);
        }
    }

    private void OnPodDeleted(Pod pod)
    {
        if (pod.IsReady())
        {
            Note(pod, _time.GetUtcNow());
        }
    }

    // What was lost before this process started, and is still down.
    private void FindEarlierLosses()
    {
        if (_hasEarlierLosses)
        {
            return;
        }

        _hasEarlierLosses = true;
        foreach (var pod in _pods.List().Where(pod => !pod.IsReady() && !pod.IsTerminal()))
        {
            if ((ReadinessChanged(pod) ?? pod.Metadata.CreationTimestamp) is { } since && since < _started)
            {
                Note(pod, since);
            }
        }
    }

    private void Note(Pod pod, DateTimeOffset time, Pod? relabelled = null)
    {
        var owner = OwnerReferences.ControllerOf(pod);
        if ((IsCrashLooping(pod, time) && !IsStateful(pod)) || owner?.Kind == "Job")
        {
            return;
        }

        var space = pod.Metadata.Namespace!;
        foreach (var service in _services.List(space))
        {
            var hasLeft = Selects(service, pod) && (relabelled is null || !Selects(service, relabelled));
            if (hasLeft && (relabelled is not null || IsStateful(pod) || !HasOtherBackend(service, pod)))
            {
                Add(new(service, pod, time));
            }
        }
    }

    private void Add(Loss loss)
    {
        lock (_lock)
        {
            var uid = loss.Service.Metadata.Uid!;
            if (!_lossByServiceUid.TryGetValue(uid, out var known) || known.Time <= loss.Time)
            {
                _lossByServiceUid[uid] = loss;
            }
        }
    }

    private void Forget(Service service)
    {
        lock (_lock)
        {
            _lossByServiceUid.Remove(service.Metadata.Uid!);
        }
    }

    private bool HasOtherBackend(Service service, Pod pod) =>
        BackendsOf(service).Any(other => other.Metadata.Uid != pod.Metadata.Uid);

    private IEnumerable<Pod> BackendsOf(Service service) =>
        _pods.List(service.Metadata.Namespace!).Where(pod => Serves(pod) && Selects(service, pod));

    private DateTimeOffset EndOf(Loss loss, bool isOlder, bool isNear)
    {
        loss.Recovered ??= RecoveryOf(loss);
        loss.IsNodeFailure |= loss.Recovered is null && _nodes.IsOnFailedNode(loss.Pod);
        var duration = (loss.Recovered ?? _time.GetUtcNow()) - loss.Time;
        return loss.Time.AddTicks(Math.Clamp(duration.Ticks, 0, LimitOf(loss, isOlder, isNear).Ticks));
    }

    private TimeSpan LimitOf(Loss loss, bool isOlder, bool isNear)
    {
        // The release cannot have caused that, and the pod may have to wait for its toleration.
        if (loss.IsNodeFailure)
        {
            return isOlder ? s_doubtfulLimit : Disturbance.MaxDelay;
        }

        var isScaledToZero =
            loss.Recovered is null && !_pods.List(loss.Namespace).Any(pod => Selects(loss.Service, pod));
        if (isScaledToZero || !IsStateful(loss.Pod))
        {
            return s_replacementLimit;
        }

        return isOlder || !isNear ? s_doubtfulLimit : TimeSpan.MaxValue;
    }

    private DateTimeOffset? RecoveryOf(Loss loss)
    {
        var service = _services.Get(loss.Namespace, loss.Service.Metadata.Name!) ?? loss.Service;
        if (
            IsStateful(loss.Pod)
            && _pods.Get(loss.Namespace, loss.Pod.Metadata.Name!) is { } same
            && OwnerReferences.ControllerOf(same)?.Kind != "ReplicaSet"
        )
        {
            return Serves(same) ? ReadinessChanged(same) : null;
        }

        return BackendsOf(service).Min(ReadinessChanged);
    }

    private sealed record Loss(Service Service, Pod Pod, DateTimeOffset Time)
    {
        public string Namespace => Service.Metadata.Namespace!;

        public DateTimeOffset? Recovered { get; set; }

        public bool IsNodeFailure { get; set; }
    }
}
