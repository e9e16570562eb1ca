using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring;

/// <summary>Gives a claim its data.</summary>
/// <param name="Item">The claim to create.</param>
/// <param name="Recovery">Its data.</param>
/// <param name="ReplacedUid">The existing claim of its name, which is deleted.</param>
internal sealed record ClaimStep(ImportItem Item, VolumeRecovery Recovery, string? ReplacedUid)
{
    /// <summary>On a replaced claim: the UID of the undeleted one. A repeated run must not take the two for each other.</summary>
    public const string ReplacedBy = "trireme.dev/replaced-by";

    /// <summary>The UID of the saved claim, if that comes from the trash.</summary>
    public string? UndeletedUid { get; init; }

    public string Description =>
        $"{Item.Namespace}/{Item.Name}: {Recovery.Description}"
        + (
            ReplacedUid is null
                ? ""
                : ". This DELETES the existing claim and restarts its pods. Its data is kept only while the trash has room"
        );

    /// <summary>The API's refusal to delete a claim; null if it can be deleted.</summary>
    public static async Task<ApiException?> FindRefusalAsync(
        IApiClient client,
        NamespacedName claim,
        CancellationToken cancellationToken
    )
    {
        var path = PersistentVolumeClaim.Resource.Path(claim.Namespace, claim.Name) + "?dryRun=All";
        using var response = await client.SendAsync(HttpMethod.Delete, path, null, null, cancellationToken);
        return response.IsSuccessStatusCode
            ? null
            : ApiException.From(response.StatusCode, await response.Content.ReadAsByteArrayAsync(cancellationToken));
    }

    public async Task ProvideAsync(CancellationToken cancellationToken)
    {
        var volume = await Recovery.Provide!(cancellationToken);
        var (spec, className) = (Item.Source.Spec!, volume.Spec?.StorageClassName ?? "");
        if (spec.Text("storageClassName") != className)
        {
            Item.Warnings.Add($"Its class is now {className}: change that in its manifest or chart values too");
        }

        (spec["volumeName"], spec["storageClassName"]) = (volume.Metadata.Name, className);

        // A claim that was expanded after the backup would not bind.
        var requests = spec.GetOrAddObject("resources").GetOrAddObject("requests");
        var capacity = volume.Spec?.Capacity?.GetValueOrDefault("storage");
        if (Api.Quantity.TryParse(requests.Text("storage"), out var wanted) && capacity?.LongValue < wanted)
        {
            requests["storage"] = capacity.ToString();
            Item.Warnings.Add($"Its volume has {capacity}, as it had at the time: expand it again");
        }
    }

    /// <summary>Deletes the replaced claim and the pods that hold it. Returns whether it is gone.</summary>
    /// <remarks>A claim that a StatefulSet creates meanwhile gets the restored volume, which is reserved for its name.</remarks>
    public async Task<bool> TryClearAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var live = await client.FindAsync<PersistentVolumeClaim>(Item.Namespace, Item.Name, cancellationToken);
        if (live is null || live.Metadata.Uid != ReplacedUid)
        {
            return true;
        }

        if (UndeletedUid is not null && live.Metadata.DeletionTimestamp is null)
        {
            var mark = new ApiDocument([]) { Metadata = { Uid = ReplacedUid } };
            mark.Metadata.SetAnnotation(ReplacedBy, UndeletedUid);
            await client.PatchAsync<PersistentVolumeClaim>(
                Item.Namespace,
                Item.Name,
                Patch.Merge(mark.ToUtf8()),
                null,
                cancellationToken
            );
        }

        var pods = await client.ListAsync<Pod>(Item.Namespace, null, cancellationToken);
        await client.DeleteAsync<PersistentVolumeClaim>(
            Item.Namespace,
            Item.Name,
            new(PreconditionUid: ReplacedUid),
            cancellationToken
        );
        foreach (var pod in pods.Items.Where(HoldsClaim))
        {
            await client.DeleteAsync<Pod>(
                Item.Namespace,
                pod.Metadata.Name!,
                new(PreconditionUid: pod.Metadata.Uid),
                cancellationToken
            );
        }

        return false;
    }

    /// <summary>Fails the claim if somebody else has created it, with another volume. False while it has none.</summary>
    public async Task<bool> TryConfirmAsync(IApiClient client, bool isLastTry, CancellationToken cancellationToken)
    {
        var live = await client
            .Confirmed()
            .FindAsync<PersistentVolumeClaim>(Item.Namespace, Item.Name, cancellationToken);
        var volume = live?.Spec?.VolumeName ?? "";
        if (Item.Action == ImportAction.Fail || volume == Item.Source.Spec.Text("volumeName"))
        {
            return true;
        }

        if (volume.Length > 0 || isLastTry)
        {
            Item.Decide(
                ImportAction.Fail,
                "Something else has created it, WITHOUT the restored data. Pause that, and run this again with --replace"
            );
        }

        return Item.Action == ImportAction.Fail;
    }

    private bool HoldsClaim(Pod pod) =>
        pod is { Metadata.DeletionTimestamp: null, Spec: { NodeName: [_, ..], Volumes: { } volumes } }
        && volumes.Exists(volume => volume.PersistentVolumeClaim?.ClaimName == Item.Name);
}
