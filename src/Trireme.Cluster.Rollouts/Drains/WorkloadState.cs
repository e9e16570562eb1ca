using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;

namespace Trireme.Cluster.Drains;

/// <summary>A workload compared with its state before a drain. Pods are counted, as its status lags.</summary>
internal sealed record WorkloadState(Workload Workload, int Ready, int Wanted, int Unschedulable)
{
    /// <summary>Missing replicas that can become ready while the node is cordoned.</summary>
    /// <remarks>A StatefulSet may create no more pods while one of them is pending.</remarks>
    public int Starting =>
        Workload.Kind == "DaemonSet" || (Workload.Kind == "StatefulSet" && Unschedulable > 0)
            ? 0
            : Math.Max(Wanted - Ready - Unschedulable, 0);

    /// <summary>A quarter of the replicas may move at once, as in a default rolling update.</summary>
    public int AllowedEvictions => Math.Max(Wanted / 4, 1) - Starting;

    public string Summary => $"{Workload.Kind} {Workload.Namespace}/{Workload.Name} has {Ready} of {Wanted} pods ready";

    /// <summary>A pod's controller, with a count of zero; null if it has none.</summary>
    public static Workload? OwnerOf(Pod pod) =>
        pod.Metadata.OwnerReferences?.Find(owner => owner.Controller == true) is { } controller
            ? new Workload(pod.Metadata.Namespace!, controller.Kind!, controller.Name!, 0)
            : null;

    public static async Task<List<WorkloadState>> ReadAsync(
        IApiClient client,
        IEnumerable<Workload> workloads,
        CancellationToken cancellationToken
    )
    {
        List<WorkloadState> states = [];
        foreach (var group in workloads.GroupBy(workload => workload.Namespace))
        {
            var all = await client.ListAsync<Pod>(group.Key, null, cancellationToken);
            var byOwner = all.Items.Where(pod => !pod.IsTerminal()).ToLookup(OwnerOf);
            foreach (var workload in group)
            {
                var pods = byOwner[workload with { Ready = 0 }].ToList();
                var ready = pods.Count(pod => pod.IsActive() && pod.IsReady());
                var unschedulable = pods.Count(pod =>
                    pod.IsActive() && pod.Condition("PodScheduled")?.Reason == "Unschedulable"
                );

                // It may have been scaled down or deleted meanwhile.
                var desired =
                    ready < workload.Ready
                        ? await ReadDesiredAsync(client, workload, pods.Count, cancellationToken)
                        : ready;
                states.Add(new WorkloadState(workload, ready, Math.Min(workload.Ready, desired), unschedulable));
            }
        }

        return states;
    }

    private static async Task<int> ReadDesiredAsync(
        IApiClient client,
        Workload workload,
        int existing,
        CancellationToken cancellationToken
    )
    {
        var (space, kind, name, _) = workload;
        int? desired = kind switch
        {
            "ReplicaSet" => (await client.FindAsync<ReplicaSet>(space, name, cancellationToken))?.Spec?.Replicas,
            "StatefulSet" => (await client.FindAsync<StatefulSet>(space, name, cancellationToken))?.Spec?.Replicas,
            _ => null,
        };
        return desired ?? existing;
    }
}
