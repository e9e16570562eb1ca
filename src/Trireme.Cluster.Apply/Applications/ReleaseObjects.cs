using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Applications;

/// <summary>Looks up a release's objects in the cluster, of which Helm's record says nothing.</summary>
internal sealed class ReleaseObjects(ApiClient client, ChartApplication chart)
{
    private static readonly ListOptions s_ofHelm = new() { LabelSelector = "app.kubernetes.io/managed-by=Helm" };

    /// <summary>Whether an install would adopt a workload or data, which undoing that install would delete.</summary>
    public async Task<bool> HasAnyToLoseAsync(CancellationToken stop) =>
        await HasAnyAsync<PersistentVolumeClaim>(stop)
        || await HasAnyAsync<Secret>(stop)
        || await HasAnyAsync<Deployment>(stop)
        || await HasAnyAsync<StatefulSet>(stop)
        || await HasAnyAsync<DaemonSet>(stop)
        || await HasAnyAsync<Namespace>(stop)
        || await HasAnyAsync<CustomResourceDefinition>(stop);

    /// <summary>Whether someone has deleted one of the release's workloads or Services.</summary>
    public async Task<bool> IsAnyMissingAsync(HelmRelease release, CancellationToken stop)
    {
        foreach (var wanted in ObjectsOf(release))
        {
            // Other kinds, such as Jobs and Secrets, can be meant to go away.
            var isMissing = (wanted.ApiVersion, wanted.Kind) switch
            {
                ("apps/v1", nameof(Deployment)) => await IsMissingAsync<Deployment>(wanted, stop),
                ("apps/v1", nameof(StatefulSet)) => await IsMissingAsync<StatefulSet>(wanted, stop),
                ("apps/v1", nameof(DaemonSet)) => await IsMissingAsync<DaemonSet>(wanted, stop),
                ("v1", nameof(Service)) => await IsMissingAsync<Service>(wanted, stop),
                _ => false,
            };
            if (isMissing)
            {
                return true;
            }
        }

        return false;
    }

    private static List<ApiDocument> ObjectsOf(HelmRelease release)
    {
        try
        {
            return
            [
                .. YamlDocuments
                    .ParseValues(release.Manifest)
                    .OfType<ApiObject>()
                    .Select(root => new ApiDocument(root)),
            ];
        }
        catch (ApiDocumentException)
        {
            // Helm has installed it. YAML that only Helm can read must not upgrade the release in every run.
            return [];
        }
    }

    private async Task<bool> IsMissingAsync<T>(ApiDocument wanted, CancellationToken stop)
        where T : class, IKubernetesObject<T>
    {
        var space = wanted.Metadata.Namespace is { Length: > 0 } own ? own : chart.Namespace;
        return wanted.Metadata.Name is { Length: > 0 } name && await client.FindAsync<T>(space, name, stop) is null;
    }

    private async Task<bool> HasAnyAsync<T>(CancellationToken stop)
        where T : class, IKubernetesObject<T> =>
        (await client.ListAsync<T>(null, s_ofHelm, stop)).Items.Any(found =>
            found.Metadata.Annotations is { } notes
            && notes.GetValueOrDefault("meta.helm.sh/release-name") == chart.Name
            && notes.GetValueOrDefault("meta.helm.sh/release-namespace") == chart.Namespace
            && notes.GetValueOrDefault("helm.sh/resource-policy") != "keep"
        );
}
