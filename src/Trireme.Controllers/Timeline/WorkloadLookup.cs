using System.Runtime.CompilerServices;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.Timeline;

/// <summary>Finds the workloads that own or depend on an object, from the shared caches.</summary>
internal sealed class WorkloadLookup
{
    private const string ByNode = "node";
    private const int MaxUsers = 128;

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<ReplicaSet> _replicaSets;
    private readonly IIndexer<Deployment> _deployments;
    private readonly IIndexer<StatefulSet> _statefulSets;
    private readonly IIndexer<DaemonSet> _daemonSets;
    private readonly IIndexer<Service> _services;
    private readonly IIndexer<PersistentVolume> _volumes;
    private readonly IIndexer<Namespace> _namespaces;
    private readonly ConditionalWeakTable<PodTemplateSpec, NeededObject[]> _references = [];

    // The event of an eviction can arrive after its pod is gone.
    private readonly RecentlyUsed<TimelineSubject, FormerPod> _formerOwners = new(2048);

    public WorkloadLookup(IInformerFactory informers)
    {
        _pods = informers.For<Pod>().Indexer;
        _replicaSets = informers.For<ReplicaSet>().Indexer;
        _deployments = informers.For<Deployment>().Indexer;
        _statefulSets = informers.For<StatefulSet>().Indexer;
        _daemonSets = informers.For<DaemonSet>().Indexer;
        _services = informers.For<Service>().Indexer;
        _volumes = informers.For<PersistentVolume>().Indexer;
        _namespaces = informers.For<Namespace>().Indexer;
        _pods.AddIndex(ByNode, static pod => string.IsNullOrEmpty(pod.Spec?.NodeName) ? [] : [pod.Spec.NodeName]);

        // Also when it is added, because a pod leaves the cache a moment before its handlers hear of that.
        informers.For<Pod>().AddEventHandler(new(OnAdd: Remember, OnDelete: Remember));
    }

    public static TimelineSubject SubjectOf<T>(T obj)
        where T : class, IKubernetesObject<T> =>
        new(T.Resource.Kind, obj.Metadata.Namespace ?? "", obj.Metadata.Name ?? "");

    /// <summary>The workload that an object is or belongs to; null if there is none.</summary>
    public TimelineSubject? OwnerOf(TimelineSubject subject) =>
        subject.Kind switch
        {
            "Pod" => WorkloadOf(_pods.Get(subject.Namespace, subject.Name)) ?? Recall(subject)?.Owner,
            "ReplicaSet" => ControllerOf(_replicaSets.Get(subject.Namespace, subject.Name))
                is { IsWorkload: true } owner
                ? owner
                : null,
            _ => subject.IsWorkload ? subject : null,
        };

    /// <summary>The deletion of a namespace removes its pods before their workloads.</summary>
    public bool IsBeingDeleted(IKubernetesObject obj) =>
        obj.Metadata.DeletionTimestamp is not null
        || _namespaces.Get(null, obj.Metadata.Namespace ?? "")?.Metadata.DeletionTimestamp is not null;

    public Pod? FindPod(TimelineSubject pod) => _pods.Get(pod.Namespace, pod.Name);

    /// <summary>Whether a pod is, or ended as, the extra pod of a move.</summary>
    public bool IsSurge(TimelineSubject pod) =>
        FindPod(pod) is { } found ? SurgePod.ReplacedUid(found) is not null : Recall(pod)?.IsSurge == true;

    public PodTemplateSpec? TemplateOf(Pod pod) =>
        WorkloadOf(pod) switch
        {
            ("Deployment", var space, var name) => _deployments.Get(space, name)?.Spec?.Template,
            ("StatefulSet", var space, var name) => _statefulSets.Get(space, name)?.Spec?.Template,
            ("DaemonSet", var space, var name) => _daemonSets.Get(space, name)?.Spec?.Template,
            _ => null,
        };

    /// <summary>The value of <see cref="TimelineEntry.Affects"/>; null if no workload depends on the object.</summary>
    public IReadOnlyList<string>? UsersOf(TimelineSubject subject)
    {
        var (kind, space, name) = subject;
        var users = kind switch
        {
            "Node" => _pods.ByIndex(ByNode, name).Select(WorkloadOf),
            "ConfigMap" => WithTemplate(space, template => Refers(template, "configmaps", name)),
            "Secret" => WithTemplate(space, template => Refers(template, "secrets", name)),
            "Service" when _services.Get(space, name)?.Spec?.Selector is { Count: > 0 } selector => WithTemplate(
                space,
                template =>
                    selector.All(label => template.Metadata?.Labels?.GetValueOrDefault(label.Key) == label.Value)
            ),
            "PersistentVolumeClaim" => WithClaim(space, name),
            "PersistentVolume" when _volumes.Get(null, name)?.Spec?.ClaimRef is { } claim => WithClaim(
                claim.Namespace ?? "",
                claim.Name ?? ""
            ),
            _ => [],
        };
        var names = users.OfType<TimelineSubject>().Distinct().Take(MaxUsers).Select(user => user.ToString()).ToList();
        return names.Count > 0 ? names : null;
    }

    private static TimelineSubject? ControllerOf(IKubernetesObject? obj) =>
        obj is not null && OwnerReferences.ControllerOf(obj) is { Kind: { } kind, Name: { Length: < 254 } name }
            ? new(kind, obj.Metadata.Namespace ?? "", name)
            : null;

    private TimelineSubject? WorkloadOf(Pod? pod) =>
        ControllerOf(pod) is { Kind: not "Pod" } owner ? OwnerOf(owner) : null;

    private IEnumerable<TimelineSubject?> WithClaim(string space, string claim) =>
        _pods.List(space).Where(pod => VolumeClaims.NamesOf(pod).Contains(claim)).Select(WorkloadOf);

    private IEnumerable<TimelineSubject?> WithTemplate(string space, Func<PodTemplateSpec, bool> matches) =>
        [
            .. _deployments
                .List(space)
                .Where(d => d.Spec?.Template is { } template && matches(template))
                .Select(SubjectOf),
            .. _statefulSets
                .List(space)
                .Where(s => s.Spec?.Template is { } template && matches(template))
                .Select(SubjectOf),
            .. _daemonSets
                .List(space)
                .Where(d => d.Spec?.Template is { } template && matches(template))
                .Select(SubjectOf),
        ];

    private bool Refers(PodTemplateSpec template, string resource, string name) =>
        _references
            .GetValue(template, static t => [.. PodReferences.Of(ApiDocument.Parse(ModelJson.ToUtf8(t)))])
            .Any(needed => needed.Resource == resource && needed.Name == name);

    private FormerPod? Recall(TimelineSubject pod)
    {
        lock (_formerOwners)
        {
            return _formerOwners.TryGet(pod, out var former) ? former : null;
        }
    }

    private void Remember(Pod pod)
    {
        if (WorkloadOf(pod) is { } owner)
        {
            lock (_formerOwners)
            {
                _formerOwners.Set(SubjectOf(pod), new(owner, SurgePod.ReplacedUid(pod) is not null));
            }
        }
    }

    private sealed record FormerPod(TimelineSubject Owner, bool IsSurge);
}
