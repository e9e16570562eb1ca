using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Phases;

/// <summary>Turns on each <see cref="FailoverSwitch"/> in a new cluster. An existing cluster keeps its settings.</summary>
/// <remarks>
/// A cluster is new until a kubelet or controller manager has run. This phase comes before either starts, so an
/// interrupted init has set the switches or still finds a new cluster.
/// </remarks>
internal static class FailoverDefaultsPhase
{
    public static Phase Create() =>
        new(
            "failover-defaults",
            "a new cluster has the failover settings turned on",
            _ => [$"annotate Namespace {FailoverSwitches.NamespaceName}, if the cluster is new"],
            (context, stop) =>
                ApiRetry.RunAsync(token => ApplyAsync(context.Admin().Confirmed(), token), context.Time, stop)
        );

    internal static async Task ApplyAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var nodes = await client.ListAsync<Node>(null, new ListOptions { Limit = 1 }, cancellationToken);
        var election = await client.FindAsync<Lease>("kube-system", "kube-controller-manager", cancellationToken);
        if (nodes.Items.Count > 0 || election is not null)
        {
            return;
        }

        var holder = await client.GetAsync<Namespace>(null, FailoverSwitches.NamespaceName, cancellationToken);
        var annotations = holder.Metadata.Annotations ??= [];
        foreach (var setting in FailoverSwitch.All)
        {
            annotations.TryAdd(setting.Annotation, "true");
        }

        await client.UpdateAsync(holder, cancellationToken);
    }
}
