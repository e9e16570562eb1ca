using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;

namespace Trireme.Cluster.Manifests;

/// <summary>The ConfigMap that says from where Services of type LoadBalancer get addresses.</summary>
internal static class LoadBalancerSettings
{
    /// <summary>Makes it if there is none; one that is there is the users'.</summary>
    /// <exception cref="ApiException">It was refused.</exception>
    public static async Task EnsureAsync(IApiClient client, AddressPool pool, CancellationToken cancellationToken)
    {
        if (await client.FindAsync<ConfigMap>("kube-system", LoadBalancers.Settings, cancellationToken) is null)
        {
            var settings = new ConfigMap
            {
                Metadata = new ObjectMeta { Namespace = "kube-system", Name = LoadBalancers.Settings },
                Data = new() { [LoadBalancers.AddressesKey] = $"{pool}", [BalancerAnnotations.SwitchKey] = "true" },
            };
            await Manifest.Of(settings).ApplyAsync(client, cancellationToken);
        }
    }
}
