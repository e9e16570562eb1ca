using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Timeline;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;
using Trireme.Client;

namespace Trireme.Audit.Timeline;

/// <summary>What each event would do to a workload of a running cluster.</summary>
public static class Forecasts
{
    /// <summary>Reads the cluster from the API servers' caches.</summary>
    /// <returns>Empty if the workload has no pod, or if what decides cannot be read.</returns>
    /// <exception cref="ApiException">Pods cannot be read, or the server fails.</exception>
    /// <exception cref="ApiUnavailableException">No server answers.</exception>
    public static async Task<IReadOnlyList<Prediction>> ReadAsync(
        IApiClient client,
        TimelineSubject subject,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var reader = new ClusterReader((path, stop) => ClusterConnection.GetAsync(client, path, stop), time);
        var cluster = new ClusterModel(await reader.ReadAsync(cancellationToken));
        var workload = cluster
            .WorkloadsIn[subject.Namespace]
            .FirstOrDefault(found => (found.Kind, found.Name) == (subject.Kind, subject.Name));
        return workload is null ? [] : Of(cluster, workload);
    }

    internal static IReadOnlyList<Prediction> Of(ClusterModel cluster, Workload workload)
    {
        var isKnown =
            cluster.Knows<Node>() && cluster.Knows<PersistentVolume>() && cluster.Knows<PersistentVolumeClaim>();
        if (!isKnown || !cluster.ControlPlane.IsTrireme || cluster.Failover.Settings is not { } settings)
        {
            return [];
        }

        // Pods can differ, during a rollout or after an edit. The most restricted one is what a user must know about.
        var pod = workload.Pods.MaxBy(found =>
            cluster.Failover.PolicyOf(workload, found).WhyWaitsForNode(claimsCanMove: false) is not null
        );
        if (pod is null)
        {
            return [];
        }

        var podNamespace = cluster.Find<Namespace>(null, workload.Namespace)?.Metadata;
        var facts = new WorkloadFacts(pod, FailoverModel.OwnerOf(workload), podNamespace, settings.Metadata)
        {
            Deployment = workload.Object as Deployment,
            Template = workload.Object is Pod ? null : workload.Spec,
            Claims = cluster.Storage.ClaimsOf(pod),
            Services = [.. cluster.ServicesOf(workload)],
            Budgets = [.. cluster.BudgetsOf(workload)],
            SuitsOtherNode = cluster.Placement.Eligible(workload, pod).Any(node => node.Name != pod.Spec?.NodeName),
            FitsOtherNode = cluster.Placement.FitsElsewhere(workload, pod),
            HasPowerFencing = cluster.ControlPlane.IsFenced,
        };
        return new WorkloadForecast(facts).Predict();
    }
}
