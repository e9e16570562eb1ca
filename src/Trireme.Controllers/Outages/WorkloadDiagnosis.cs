using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds the workloads and pods that do not work at this moment. It never visits healthy ones.</summary>
internal sealed class WorkloadDiagnosis
{
    private const string Troubled = "troubled";

    private readonly ControllerContext _context;
    private readonly PodDiagnosis _diagnosis;
    private readonly IIndexer<Namespace> _namespaces;
    private readonly Func<IReadOnlyCollection<Pod>> _troubledPods;
    private readonly Dictionary<string, WorkloadSource> _kinds = [];

    public WorkloadDiagnosis(ControllerContext context)
    {
        _context = context;
        _diagnosis = new PodDiagnosis(context.Informers);
        _namespaces = context.Informers.For<Namespace>().Indexer;
        _troubledPods = Indices.Subset(context.Informers.For<Pod>().Indexer, Troubled, IsTroubled);
        Add<Deployment>(WorkloadState.Of);
        Add<StatefulSet>(WorkloadState.Of);
        Add<DaemonSet>(WorkloadState.Of);
    }

    public static bool IsTroubled(Pod pod)
    {
        var isDeleted = pod.Metadata.DeletionTimestamp is not null;

        // A StatefulSet cannot replace a pod that has ended for as long as it exists.
        return pod.IsTerminal()
            ? isDeleted && OwnerReferences.ControllerOf(pod)?.Kind == "StatefulSet"
            : isDeleted || !pod.IsReady();
    }

    /// <summary>Calls back when a workload changes that lacks or lacked replicas.</summary>
    public void OnChange(Action act)
    {
        foreach (var kind in _kinds.Values)
        {
            kind.OnChange(act);
        }
    }

    /// <summary>The workloads that want replicas and have no ready one.</summary>
    public IEnumerable<Symptom> Unavailable()
    {
        ILookup<Subject, Pod>? pods = null;
        foreach (var workload in TroubledWorkloads().Where(workload => workload.Ready == 0))
        {
            pods ??= TroubledPods();
            var likeliest = pods[workload.Subject].Select(_diagnosis.CauseOf).MinBy(Rank);
            yield return new(workload.Subject, likeliest ?? CauseOf(workload), OutageKind.WorkloadUnavailable)
            {
                Generation = workload.Metadata.Generation,
                Since = pods[workload.Subject].Max(TroubledSince),
            };
        }
    }

    /// <summary>The pods that do not serve, and the workloads that do not get their pods.</summary>
    public IEnumerable<Symptom> Stuck()
    {
        var pods = TroubledPods();
        var blocked =
            from workload in TroubledWorkloads()
            where !workload.IsRolledBack && !pods[workload.Subject].Any(pod => pod.IsActive() || IsInGracePeriod(pod))
            select new Symptom(workload.Subject, CauseOf(workload), OutageKind.RolloutStuck)
            {
                // Any progress starts the delay again.
                Instance = $"{workload.ObservedGeneration}/{workload.Updated}/{workload.Ready}",
                IsExpected = workload.Failure is null && pods.Contains(workload.Subject),
            }.WithDelayOfAtLeast(TimeSpan.FromSeconds(2L * workload.MinReadySeconds));
        var rolledBack =
            from workload in TroubledWorkloads()
            where workload.IsRolledBack
            select new Symptom(workload.Subject, CauseOf(workload), OutageKind.RolloutStuck)
            {
                Delay = TimeSpan.FromSeconds(5),
            };
        return rolledBack
            .Concat(pods.SelectMany(group => group.Select(pod => SymptomOf(pod, group.Key))).OfType<Symptom>())
            .Concat(blocked);
    }

    // A replica that also fails on a healthy node shows that the application is at fault.
    private static int Rank(Cause cause) =>
        cause switch
        {
            { Reason: Cause.CrashLoop } => 0,
            { Reason: Cause.NotReady } => 1,
            { Node: not null } => 2,
            { Reason: Cause.Terminating } => 4,
            _ => 3,
        };

    private static Cause CauseOf(WorkloadState workload) =>
        workload switch
        {
            { Failure: { } failure, IsRolledBack: true } => new(Cause.RolledBack, failure),
            { Failure: { } failure } => new("RolloutFailed", failure),
            { IsUnprocessed: true } => new("Unprocessed", "its controller has not applied the latest change"),
            _ => new("PodsMissing", $"{workload.Existing} of {workload.Desired} pods exist"),
        };

    private static DateTimeOffset? TroubledSince(Pod pod) =>
        pod.Metadata.DeletionTimestamp ?? pod.Condition("Ready")?.LastTransitionTime ?? pod.Metadata.CreationTimestamp;

    private Symptom? SymptomOf(Pod pod, Subject application)
    {
        var cause = _diagnosis.CauseOf(pod);

        // Batch pods queue for room, retry, and need not become ready. A scheduler that ignores them is a fault.
        var waitsForRoom = cause.Reason == Cause.Unschedulable && pod.Condition("PodScheduled") is not null;
        var isBatchRoutine =
            pod.Spec?.RestartPolicy is "Never" or "OnFailure"
            && (waitsForRoom || cause.Reason is Cause.CrashLoop or Cause.Initializing or Cause.NotReady);
        if (isBatchRoutine || cause.Node is not null || pod.Condition("PodScheduled")?.Reason == "SchedulingGated")
        {
            return null;
        }

        var workload = _kinds.GetValueOrDefault(application.Kind)?.Find(application);
        var kind = workload?.Updated < workload?.Existing ? OutageKind.RolloutStuck : OutageKind.PodStuck;
        var symptom = new Symptom(
            application,
            cause,
            cause.Reason == Cause.VolumePending ? OutageKind.VolumeStuck : kind
        )
        {
            Instance = pod.Metadata.Uid,
            Since = TroubledSince(pod),
            IsExpected = IsInGracePeriod(pod),
        };
        var mayBeStarting =
            cause.Reason == Cause.NotReady
            && _context.TimeProvider.GetUtcNow() - pod.Status?.StartTime < workload?.StartupTime + symptom.Delay;
        return mayBeStarting ? symptom.WithDelayOfAtLeast(workload!.StartupTime) : symptom;
    }

    private bool IsInGracePeriod(Pod pod) => pod.Metadata.DeletionTimestamp > _context.TimeProvider.GetUtcNow();

    // The deletion of a namespace removes its pods before their workloads.
    private IEnumerable<WorkloadState> TroubledWorkloads() =>
        _kinds
            .Values.SelectMany(kind => kind.ListTroubled())
            .Where(workload => _namespaces.Get(null, workload.Subject.Namespace)?.Metadata.DeletionTimestamp is null);

    private ILookup<Subject, Pod> TroubledPods() =>
        _troubledPods().OrderBy(pod => pod.Metadata.Name, StringComparer.Ordinal).ToLookup(_diagnosis.ApplicationOf);

    private void Add<T>(Func<T, WorkloadState> stateOf)
        where T : class, IKubernetesObject<T>
    {
        var informer = _context.Informers.For<T>();
        var troubled = Indices.Subset(informer.Indexer, Troubled, Matters);
        _kinds[T.Resource.Kind] = new(
            () => troubled().Select(stateOf),
            subject => informer.Indexer.Get(subject.Namespace, subject.Name) is { } found ? stateOf(found) : null,
            act => informer.AddEventHandler(ResourceEventHandler.When<T>(Matters, act))
        );

        bool Matters(T workload) => stateOf(workload).IsTroubled;
    }

    private sealed record WorkloadSource(
        Func<IEnumerable<WorkloadState>> ListTroubled,
        Func<Subject, WorkloadState?> Find,
        Action<Action> OnChange
    );
}
