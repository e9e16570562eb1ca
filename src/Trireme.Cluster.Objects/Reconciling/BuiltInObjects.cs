using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Client;
using Trireme.Cluster.Images;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Component.Reconciling;

namespace Trireme.Cluster.Reconciling;

/// <summary>Removes the API objects of disabled built-ins, and creates them again when those are enabled.</summary>
/// <remarks>
/// Meanwhile their names are on the list of unmanaged objects. Otherwise a server that has missed the change would
/// "repair" a replacement of the same name.
/// </remarks>
internal sealed class BuiltInObjects(IApiClient client)
{
    private const string KubeSystem = JoinMaterial.System;
    private const string Dns = "coredns";

    private static readonly string[] s_takeoverAnnotations =
    [
        WellKnownAnnotations.LastApplied,
        "meta.helm.sh/release-name",
        OptOut.Annotation,
    ];

    /// <param name="config">The settings that the whole cluster has committed to.</param>
    /// <param name="cancellationToken">Cancels the requests.</param>
    /// <exception cref="ApiException">A conflict, among others: call it again.</exception>
    public async Task SyncAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        var dnsIds = ClusterDns
            .Manifests(config)
            .Append(ClusterDns.Budget())
            .Select(manifest => new RequiredObject(manifest.Collection, manifest.Name, []).Id);
        await SwitchAsync(BuiltIn.Dns, dnsIds, RemoveDnsAsync, stop => CreateDnsAsync(config, stop));
        await SwitchAsync(
            BuiltIn.Ingress,
            [$"ingressclasses/{DefaultIngress.Name}"],
            RemoveIngressAsync,
            CreateClassAsync
        );

        async Task SwitchAsync(
            BuiltIn part,
            IEnumerable<string> ids,
            Func<CancellationToken, Task> remove,
            Func<CancellationToken, Task> create
        )
        {
            var kubeSystem = await client.GetAsync<Namespace>(null, KubeSystem, cancellationToken);
            var annotations = kubeSystem.Metadata.Annotations ??= [];
            var unmanaged = Split(annotations.GetValueOrDefault(OptOut.ListAnnotation));

            // Holds the entries that were added for this part, so that the operator's own stay.
            var note = $"trireme.dev/disabled-{BuiltInNames.Format(part)}";
            if (config.Disabled.HasFlag(part))
            {
                if (annotations.TryAdd(note, string.Join(',', ids.Except(unmanaged))))
                {
                    annotations[OptOut.ListAnnotation] = string.Join(',', unmanaged.Union(ids));
                    await client.UpdateAsync(kubeSystem, cancellationToken);
                }

                await remove(cancellationToken);
            }
            else if (config.Runs(part) && annotations.Remove(note, out var added))
            {
                await create(cancellationToken);
                annotations[OptOut.ListAnnotation] = string.Join(',', unmanaged.Except(Split(added)));
                await client.UpdateAsync(kubeSystem, cancellationToken);
            }
        }
    }

    /// <summary>Refuses to enable a part whose reconciler would overwrite its replacement.</summary>
    /// <exception cref="PhaseException">The replacement is still installed.</exception>
    public async Task CheckEnablingAsync(BuiltIn parts, CancellationToken cancellationToken)
    {
        if (
            parts.HasFlag(BuiltIn.Dns)
            && await client.FindAsync<Deployment>(KubeSystem, Dns, cancellationToken) is { } deployment
            && !IsOurs(deployment.Spec?.Template?.Spec)
        )
        {
            throw new PhaseException($"Deployment {KubeSystem}/{Dns} is another DNS server: uninstall it first");
        }
    }

    private static string[] Split(string? list) =>
        (list ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static bool IsOurs(PodSpec? pod) =>
        pod?.Containers?.Exists(container => container.Image == TriremeImages.TriremeReference) == true;

    private async Task RemoveDnsAsync(CancellationToken cancellationToken)
    {
        // Read before the Deployment, which goes last: what was there while it was ours is no later replacement.
        Func<Task>[] deletions =
        [
            await PlanDeletionAsync<Service>(KubeSystem, "kube-dns"),
            await PlanDeletionAsync<PodDisruptionBudget>(KubeSystem, Dns),
            await PlanDeletionAsync<ClusterRoleBinding>(null, "system:coredns"),
            await PlanDeletionAsync<ClusterRole>(null, "system:coredns"),
            await PlanDeletionAsync<ServiceAccount>(KubeSystem, Dns),
        ];
        var deployment = await client.FindAsync<Deployment>(KubeSystem, Dns, cancellationToken);
        if (deployment is null || !IsOurs(deployment.Spec?.Template?.Spec))
        {
            return;
        }

        // Another server that already runs behind kube-dns still needs the Service, and perhaps the account.
        var pods = await client.ListAsync<Pod>(
            KubeSystem,
            new() { LabelSelector = "k8s-app=kube-dns" },
            cancellationToken
        );
        if (pods.Items.TrueForAll(pod => IsOurs(pod.Spec)))
        {
            await Task.WhenAll(deletions.Select(delete => delete()));
        }

        await DeleteAsync(deployment, cancellationToken);

        async Task<Func<Task>> PlanDeletionAsync<T>(string? @namespace, string name)
            where T : class, IKubernetesObject<T>
        {
            var found = await client.FindAsync<T>(@namespace, name, cancellationToken);
            var isTakenOver = found?.Metadata.Annotations?.Keys.Intersect(s_takeoverAnnotations).Any() == true;
            return () => found is null || isTakenOver ? Task.CompletedTask : DeleteAsync(found, cancellationToken);
        }
    }

    private async Task RemoveIngressAsync(CancellationToken cancellationToken)
    {
        var ingressClass = await client.FindAsync<IngressClass>(null, DefaultIngress.Name, cancellationToken);
        if (ingressClass is { Spec.Controller: ClusterDefaults.IngressController })
        {
            await DeleteAsync(ingressClass, cancellationToken);
        }

        var ours = new ListOptions { LabelSelector = $"{WellKnownLabels.Ingress}=true" };
        foreach (var service in (await client.ListAsync<Service>(null, ours, cancellationToken)).Items)
        {
            // Source ranges are stored nowhere else, so the Service would come back open to everyone.
            var isRestricted =
                service.Spec?.LoadBalancerSourceRanges?.Count > 0
                || service.Metadata.Annotations?.ContainsKey("service.beta.kubernetes.io/load-balancer-source-ranges")
                    == true;
            if (!isRestricted)
            {
                await DeleteAsync(service, cancellationToken);
            }
        }
    }

    private async Task CreateDnsAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        var deployment = await ClusterDns.DeploymentAsync(client, config, cancellationToken);
        foreach (var manifest in ClusterDns.Manifests(config))
        {
            var isDeployment = manifest.Collection == Deployment.Resource.Path(KubeSystem);
            await CreateAsync(isDeployment ? manifest with { Json = deployment } : manifest, cancellationToken);
        }
    }

    private async Task CreateClassAsync(CancellationToken cancellationToken) =>
        await CreateAsync(Manifest.Of(await DefaultIngress.MakeAsync(client, cancellationToken)), cancellationToken);

    private async Task CreateAsync(Manifest manifest, CancellationToken cancellationToken)
    {
        using var response = await client.SendAsync(
            HttpMethod.Post,
            manifest.Collection,
            manifest.Json,
            "application/json",
            cancellationToken
        );

        // 409 and 422: the name or the cluster IP is taken. The reconciler takes over from here.
        if (!response.IsSuccessStatusCode && (int)response.StatusCode is not (409 or 422))
        {
            throw ApiException.From(
                response.StatusCode,
                await response.Content.ReadAsByteArrayAsync(cancellationToken)
            );
        }
    }

    private Task DeleteAsync<T>(T seen, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> =>
        client.DeleteAsync<T>(
            seen.Metadata.Namespace,
            seen.Metadata.Name!,
            new(PreconditionResourceVersion: seen.Metadata.ResourceVersion),
            cancellationToken
        );
}
