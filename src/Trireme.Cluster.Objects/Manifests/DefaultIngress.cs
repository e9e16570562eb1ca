using Trireme.Api;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Client;

namespace Trireme.Cluster.Manifests;

/// <summary>The IngressClass <c>trireme</c>, whose Ingresses the servers serve.</summary>
internal static class DefaultIngress
{
    public const string Name = IngressClassSettings.BuiltInClass;
    public const string Note = "trireme.dev/ingress-class";

    /// <summary>Makes the class if this cluster has never had it. It is no default where there is another, or where Ingresses without a class are.</summary>
    /// <param name="client">May do everything.</param>
    /// <param name="settings">The ConfigMap with the cluster's settings.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="ApiException">Not found: the cluster is still being set up.</exception>
    public static Task EnsureAsync(IApiClient client, NamespacedName settings, CancellationToken cancellationToken) =>
        MadeOnce.EnsureAsync(
            client,
            settings,
            Note,
            async () =>
            {
                // Not in MakeAsync: a class that returns after a deletion must not start to redirect.
                var first = await MakeAsync(client, cancellationToken);
                first.Metadata.Annotations![IngressClassSettings.SslRedirectKey] = "true";
                return first;
            },
            cancellationToken);

    public static async Task<IngressClass> MakeAsync(IApiClient client, CancellationToken cancellationToken)
    {
        // Ingresses without a class are served by somebody: as the default we would serve them too, and write their status.
        var classes = await client.ListAsync<IngressClass>(null, null, cancellationToken);
        var ingresses = await client.ListAsync<Ingress>(null, null, cancellationToken);
        var hasDefault = classes.Items.Exists(c => c.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IsDefaultIngressClass) == "true")
            || ingresses.Items.Exists(i => i.Spec?.IngressClassName is null && i.Metadata.Annotations?.ContainsKey(WellKnownAnnotations.IngressClass) != true);
        return new IngressClass
        {
            Metadata = new ObjectMeta { Name = Name, Annotations = new() { [WellKnownAnnotations.IsDefaultIngressClass] = hasDefault ? "false" : "true" } },
            Spec = new IngressClassSpec { Controller = ClusterDefaults.IngressController },
        };
    }
}
