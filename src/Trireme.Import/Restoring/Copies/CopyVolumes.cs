using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Copies;

/// <summary>Finds the claims of a copy that could get the original's storage, such as the same NFS directory.</summary>
internal static class CopyVolumes
{
    /// <param name="client">The cluster.</param>
    /// <param name="claims">The claims to create, without those for which a new volume is filled.</param>
    /// <param name="cancellationToken">Stops the search.</param>
    public static async Task<List<string>> FindProblemsAsync(
        IApiClient client,
        IEnumerable<ImportItem> claims,
        CancellationToken cancellationToken
    )
    {
        var builtIn = (await client.ListAsync<StorageClass>(null, null, cancellationToken))
            .Items.Where(one => one.Provisioner is ReplicatedStorage.Driver or LocalVolumes.Provisioner)
            .Select(one => one.Metadata.Name)
            .ToHashSet();
        return
        [
            .. claims
                .Where(claim => !builtIn.Contains(claim.Source.Spec.Text("storageClassName")))
                .Select(claim =>
                    $"Trireme does not provide the volume of claim {claim.Namespace}/{claim.Name}, "
                    + "so it may be the original's storage. --copy-allow volumes accepts that"
                ),
        ];
    }
}
