using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Simulation.Engine;
using Trireme.Simulation.Wires;

namespace Trireme.Simulation.Scenarios;

/// <summary>At every revision: no pod is bound twice, no node is given more than it has, and no address, port or pod range belongs to two. In the end: <see cref="Amiss"/>.</summary>
internal sealed class WorkloadInvariants
{
    private readonly World _world;
    private readonly Store _store;

    // The owner of each pod that has ever succeeded; the pod itself goes when its node does.
    private readonly List<string?> _successes = [];

    public WorkloadInvariants(World world, Store store)
    {
        (_world, _store) = (world, store);
        store.OnChange<Pod>((before, after, revision) =>
        {
            if (after?.Status?.Phase == "Succeeded" && before?.Status?.Phase != "Succeeded")
            {
                _successes.Add(after.Metadata.OwnerReferences?.FirstOrDefault()?.Uid);
            }

            if (after is not null && after.Spec!.NodeName is var node && node != before?.Spec!.NodeName)
            {
                world.Demand(before?.Spec!.NodeName is null, $"revision {revision} moves {after.Metadata.Name} from {before?.Spec!.NodeName} to {node}");
                world.Demand(
                    store.All<Pod>().Count(p => p.Spec!.NodeName == node && !PretendedNode.HasEnded(p)) <= PretendedNode.Processors,
                    $"revision {revision} overcommits {node} with {after.Metadata.Name}");
            }
        });
        Unique<Service>("cluster IP", s => [s.Spec!.ClusterIP]);
        Unique<Service>("node port", s => s.Spec!.Ports!.Where(p => p.NodePort > 0).Select(p => $"{p.NodePort}"));
        Unique<Node>("pod range", n => [n.Spec?.PodCIDR]);
    }

    /// <summary>What is not yet as it was asked for: replicas and their version, Jobs, endpoints, ranges of nodes, garbage.</summary>
    public IEnumerable<string> Amiss()
    {
        var (pods, deployments, sets, jobs, services, slices) = (All<Pod>(), All<Deployment>(), All<StatefulSet>(), All<Job>(), All<Service>(), All<EndpointSlice>());
        List<ObjectMeta> all =
        [
            .. Metadata(pods), .. Metadata(deployments), .. Metadata(sets), .. Metadata(jobs), .. Metadata(services), .. Metadata(slices),
            .. Metadata(All<ReplicaSet>()), .. Metadata(All<ControllerRevision>()),
        ];
        var (nodes, namespaces) = (_store.All<Node>(), Metadata(_store.All<Namespace>()).ToList());
        return
        [
            .. Credentials.Nodes.Where(name => !nodes.Exists(n => n.Metadata.Name == name && n.Spec is { PodCIDR: not null, Taints: null or [] })).Select(name => $"{name} has no range, or a taint"),
            .. Metadata(_store.All<ConfigMap>()).Concat(Metadata(_store.All<ServiceAccount>()))
                .Where(o => !namespaces.Exists(n => n.Name == o.Namespace)).Select(o => $"{o.Name} has outlived its namespace {o.Namespace}"),
            .. all.Concat(namespaces).Where(o => o.DeletionTimestamp is not null).Select(o => $"{o.Name} is still being deleted"),
            .. all.Where(o => o.OwnerReferences?.Exists(owner => !all.Exists(other => other.Uid == owner.Uid)) == true).Select(o => $"{o.Name} has outlived its owner"),
            .. deployments.SelectMany(d => Replicas(d.Metadata.Name!, d.Spec!.Replicas, d.Spec.Template!, d.Status?.ReadyReplicas)),
            .. sets.SelectMany(s => Replicas(s.Metadata.Name!, s.Spec!.Replicas, s.Spec.Template!, s.Status?.ReadyReplicas)),
            .. jobs.SelectMany(Completions),
            .. services.Where(s => s.Spec!.Selector is not null).SelectMany(s => Endpoints(s.Metadata.Name!)),
        ];

        List<Pod> PodsOf(string app) => pods.FindAll(p => p.Metadata.Labels!["app"] == app);

        IEnumerable<string> Replicas(string name, int? wanted, PodTemplateSpec template, int? reported)
        {
            var own = PodsOf(name);
            var good = own.Count(p => PretendedNode.IsReady(p) && p.Spec!.Containers![0].Image == template.Spec!.Containers![0].Image);
            return own.Count == wanted && good == wanted && (reported ?? 0) == wanted ? [] : [$"{name} wants {wanted} pods and has {own.Count}, {good} ready and new, and reports {reported}"];
        }

        IEnumerable<string> Completions(Job job)
        {
            var succeeded = _successes.Count(owner => owner == job.Metadata.Uid);
            return job.Status is { CompletionTime: not null } status && status.Succeeded <= succeeded && status.Succeeded >= job.Spec!.Completions
                ? []
                : [$"{job.Metadata.Name} is not complete, or counts {job.Status?.Succeeded} for {succeeded} pods that succeeded"];
        }

        IEnumerable<string> Endpoints(string service)
        {
            var listed = slices.Where(s => s.Metadata.Labels![Api.WellKnownLabels.ServiceName] == service).SelectMany(s => s.Endpoints ?? []).Select(e => e.TargetRef!.Uid);
            return listed.Order().SequenceEqual(PodsOf(service).Select(p => p.Metadata.Uid).Order()) ? [] : [$"the endpoints of {service} are not its pods"];
        }
    }

    private static IEnumerable<ObjectMeta> Metadata<T>(List<T> objects)
        where T : class, IKubernetesObject<T> => objects.Select(o => o.Metadata);

    private List<T> All<T>()
        where T : class, IKubernetesObject<T> => _store.All<T>(Workloads.Namespace);

    private void Unique<T>(string what, Func<T, IEnumerable<string?>> held)
        where T : class, IKubernetesObject<T> => _store.OnChange<T>((_, _, revision) =>
    {
        var twice = _store.All<T>().SelectMany(held).OfType<string>().CountBy(value => value).FirstOrDefault(c => c.Value > 1).Key;
        _world.Demand(twice is null, $"at revision {revision} the {what} {twice} belongs to two");
    });
}
