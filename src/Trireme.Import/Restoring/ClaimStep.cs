using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;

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

    /// <summary>Identifies the data for a repeated run.</summary>
    public required string Source { get; init; }

    /// <summary>Whether an unfinished restore has already given the claim this data.</summary>
    public bool IsInPlace { get; init; }

    /// <summary>Whether the replaced claim has a volume, on which pods may run.</summary>
    public bool ReplacesVolume { get; init; }

    /// <summary>The volume that <see cref="ProvideAsync"/> has provided.</summary>
    public string Volume => Item.Source.Spec.Text("volumeName");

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

    /// <summary>Fails the claim if somebody has created it since the plan.</summary>
    public async Task FailIfTakenAsync(IApiClient client, CancellationToken cancellationToken)
    {
        if (!IsInPlace && await FindAsync(client, cancellationToken) is { } live && live.Metadata.Uid != ReplacedUid)
        {
            FailAsTaken();
        }
    }

    /// <summary>Deletes the replaced claim, whose pods are gone. Returns what to wait for, or null once it is gone too.</summary>
    public async Task<Obstacle?> ClearAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var live = await FindAsync(client, cancellationToken);
        if (live is null || live.Metadata.Uid != ReplacedUid)
        {
            return null;
        }

        if (live.Metadata.DeletionTimestamp is not null)
        {
            return new($"The claim {Item.Name} is still being deleted. A finalizer may hold it");
        }

        // A pending claim takes the volume that is reserved for its name. Its deletion would erase the restored data.
        var volume = await client.Confirmed().FindAsync<PersistentVolume>(null, Volume, cancellationToken);
        if (volume?.Spec?.ClaimRef?.Uid == ReplacedUid)
        {
            return live.Spec?.VolumeName == Volume ? null : new($"The claim {Item.Name} is not bound yet");
        }

        if (UndeletedUid is not null)
        {
            var mark = new ApiDocument([]) { Metadata = { Uid = ReplacedUid } };
            mark.Metadata.SetAnnotation(ReplacedBy, UndeletedUid);
            await PatchAsync(client, mark, cancellationToken);
        }

        await client.DeleteAsync<PersistentVolumeClaim>(
            Item.Namespace,
            Item.Name,
            new(PreconditionUid: ReplacedUid),
            cancellationToken
        );
        return new($"The claim {Item.Name} is being deleted");
    }

    /// <summary>Fails the claim unless it has the restored volume. One that somebody else has created gets its saved metadata.</summary>
    public async Task ConfirmAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var live = await FindAsync(client, cancellationToken);
        var volume = await client.Confirmed().FindAsync<PersistentVolume>(null, Volume, cancellationToken);
        if (live is not null && live.Spec?.VolumeName != Volume)
        {
            FailAsTaken();
            return;
        }

        var user = volume?.Spec?.ClaimRef?.Uid;
        var isIntact =
            live is { Metadata.DeletionTimestamp: null }
            && volume is { Metadata.DeletionTimestamp: null }
            && (string.IsNullOrEmpty(user) || user == live.Metadata.Uid);
        if (!isIntact)
        {
            Item.Decide(ImportAction.Fail, "Something has deleted it or its volume. Pause that, and run this again");
            return;
        }

        var saved = PortableForm.Of(Item.Kind, Item.Source).Metadata;
        var metadata = new ApiDocument([])
        {
            Metadata =
            {
                Uid = live!.Metadata.Uid,
                Labels = saved.Labels?.Clone(),
                Annotations = saved.Annotations?.Clone(),
            },
        };
        await PatchAsync(client, metadata, cancellationToken);
    }

    private void FailAsTaken() =>
        Item.Decide(
            ImportAction.Fail,
            "Something else has created it, WITHOUT the restored data. Run this again with --replace"
        );

    private Task<PersistentVolumeClaim?> FindAsync(IApiClient client, CancellationToken cancellationToken) =>
        client.Confirmed().FindAsync<PersistentVolumeClaim>(Item.Namespace, Item.Name, cancellationToken);

    private Task<PersistentVolumeClaim> PatchAsync(
        IApiClient client,
        ApiDocument patch,
        CancellationToken cancellationToken
    ) =>
        client.PatchAsync<PersistentVolumeClaim>(
            Item.Namespace,
            Item.Name,
            Patch.Merge(patch.ToUtf8()),
            null,
            cancellationToken
        );
}
