using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Trash;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring;

/// <summary>Decides what brings saved objects and their claims' data back. It changes nothing.</summary>
public sealed class RestorePlanner(IApiClient client, IVolumeSource volumes, RestoreOptions options)
{
    private readonly ApiReader _reader = new(client);

    /// <summary>A namespace's objects, with those outside it that they need.</summary>
    public static List<SavedObject> OfNamespace(IEnumerable<SavedObject> saved, string name) =>
        NamespaceScope
            .Select([.. saved.Select(one => new ImportItem(one.Resource, one.Document))], [name])
            .FindAll(item => !item.Source.Metadata.IsTerminating)
            .ConvertAll(item => new SavedObject(item.Resource, item.Source));

    public async Task<RestorePlan> PlanAsync(IEnumerable<SavedObject> saved, CancellationToken cancellationToken)
    {
        var items = saved
            .Where(one => !TransientObjects.Contains(one.Resource, one.Document))
            .Select(one => new ImportItem(one.Resource, one.Document.Clone()))
            .ToList();
        var claims = items
            .Where(item => item.IsClaim)
            .ToDictionary(item => item, item => ModelJson.Read<PersistentVolumeClaim>(item.Source.ToUtf8()));
        items.ForEach(Adapt);
        if (options.Move is var (from, to) && from != to)
        {
            var isCopy =
                await client.FindAsync<Namespace>(null, from, cancellationToken) is
                { Metadata.DeletionTimestamp: null };
            new Relocation(from, to, isCopy).Apply(items);
        }

        var problems = await CheckNamespacesAsync(items, cancellationToken);
        await KeepOtherReleasesAsync(items, cancellationToken);
        var pending = items.FindAll(item => item.IsWritten);
        var writer = new RestoreWriter(client, items, options.Replace);
        await ImportPlan.ForEachAsync(
            pending,
            async (item, stop) => writer.Compare(item, await _reader.FindAsync(item.Path, stop)),
            cancellationToken
        );

        var steps = new List<ClaimStep>();
        foreach (
            var (item, claim) in claims.Where(claim => claim.Value.Spec?.VolumeName is [_, ..] && !claim.Key.IsSkipped)
        )
        {
            if (await PlanClaimAsync(item, claim, problems, cancellationToken) is { } step)
            {
                steps.Add(step);
            }
        }

        var objects = new ImportPlan(
            items,
            pending,
            [],
            _reader,
            writer,
            new()
            {
                Source = "",
                Target = "",
                WebhookTimeout = options.Timeout,
            }
        );
        return new(client, objects, writer, pending, steps, options.Timeout) { Problems = problems };
    }

    private static bool IsTemporary(ApiObject owner) => owner.Text("kind") is "Pod" or "Node";

    private void Adapt(ImportItem item)
    {
        var metadata = item.Source.Metadata;
        if (item.Kind != "Job" && DerivedObjects.IsFinished(item))
        {
            item.Skip("finished", "Not restored, because it has finished and would run again");
        }
        else if (item.Kind == "VolumeSnapshot.snapshot.storage.k8s.io")
        {
            item.Skip("volume data", "Volume snapshots are not restored");
        }
        else if (item.Kind == "PersistentVolume" && item.Source.Spec?["claimRef"] is not null)
        {
            item.Skip("volume data", "A volume that had a claim returns with that claim");
        }
        else if (metadata.OwnerReferences is { Count: > 0 } owners && owners.Objects.All(IsTemporary))
        {
            item.Skip("created by a controller");
        }
        else if (item.IsHelmRecord && HelmRecord.IsUninstalled(item.Source) && options.IsUndoingDeletion)
        {
            new HelmRecord(item.Source).MarkDeployed();
        }
        else if (item.IsClaim)
        {
            PortableForm.Unbind(item.Source);
            metadata.Annotations?.Remove(ClaimStep.ReplacedBy);
            var isRenamed = options.ClaimName is not null && options.ClaimName != item.Name;
            metadata.Name = options.ClaimName ?? item.Name;

            // Helm and operators would take the copy for theirs.
            metadata.Node!.RemoveAll(field => isRenamed && field is not ("name" or "namespace"));
        }
    }

    private async Task<List<string>> CheckNamespacesAsync(List<ImportItem> items, CancellationToken cancellationToken)
    {
        var problems = new List<string>();
        var restored = items.Where(item => item is { Kind: "Namespace", IsWritten: true }).Select(item => item.Name);
        foreach (
            var name in items
                .Where(item => item.IsWritten)
                .Select(item => item.Namespace)
                .Except(restored.Append(""))
                .ToList()
        )
        {
            if (await client.FindAsync<Namespace>(null, name, cancellationToken) is not null)
            {
                continue;
            }

            if (name == options.Move?.To)
            {
                items.Add(
                    new(
                        Namespace.Resource,
                        new([])
                        {
                            ApiVersion = "v1",
                            Kind = "Namespace",
                            Metadata = { Name = name },
                        }
                    )
                );
            }
            else
            {
                problems.Add($"The namespace {name} does not exist: restore it first, or choose another with --into");
            }
        }

        return problems;
    }

    // Revisions from two histories would make Helm upgrade from, or roll back to, the wrong manifest.
    private async Task KeepOtherReleasesAsync(List<ImportItem> items, CancellationToken cancellationToken)
    {
        foreach (
            var release in items
                .Where(item => item is { IsHelmRecord: true, IsWritten: true })
                .GroupBy(item => (item.Resource, item.Release))
        )
        {
            var live = await _reader.ListAsync(
                release.Key.Resource,
                release.First().Namespace,
                "owner=helm",
                cancellationToken
            );
            var others = live.Where(record => record.Metadata.GetLabel("name") == release.Key.Release?.Name)
                .Where(record => !release.Any(item => ApiNode.DeepEquals(item.Source["data"], record["data"])));
            foreach (var item in others.Any() ? release : Enumerable.Empty<ImportItem>())
            {
                item.Decide(
                    ImportAction.Keep,
                    "Its Helm release has been installed or upgraded since, and keeps that history"
                );
            }
        }
    }

    private async Task<ClaimStep?> PlanClaimAsync(
        ImportItem item,
        PersistentVolumeClaim saved,
        List<string> problems,
        CancellationToken cancellationToken
    )
    {
        var name = new NamespacedName(item.Namespace, item.Name);
        var live = await client.FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, cancellationToken);
        var isInPlace = live is { Metadata.DeletionTimestamp: null };
        if (isInPlace && !options.Replace && !options.IsUndoingDeletion)
        {
            item.Warnings.Add("It exists, and keeps its current data. --replace restores the saved data");
            return null;
        }

        var recovery = await volumes.FindAsync(saved, name, cancellationToken);
        if (isInPlace && recovery.Volume is { } volume && volume == live!.Spec?.VolumeName)
        {
            return null;
        }

        if (recovery.Provide is null)
        {
            var isExpected =
                options.AllowEmptyVolumes || (!options.IsUndoingDeletion && !BackupCoverage.IsWanted(saved));
            var outcome = isInPlace ? "keeps its current data" : "gets an empty volume";
            item.Warnings.AddRange(isExpected ? [$"It {outcome}: {recovery.Description}"] : []);
            problems.AddRange(
                isExpected
                    ? []
                    :
                    [
                        $"The data of claim {name} cannot be restored: {recovery.Description}. With --allow-empty-volumes it {outcome}",
                    ]
            );
            return null;
        }

        if (live is not null && !options.Replace)
        {
            problems.Add(
                $"The claim {name} exists with another volume. --replace deletes it and its pods, and --into chooses another namespace"
            );
        }
        else if (live is not null && await ClaimStep.FindRefusalAsync(client, name, cancellationToken) is { } refusal)
        {
            problems.Add($"The claim {name} cannot be replaced: {refusal.Message}");
        }

        item.Decide(ImportAction.Create);
        return new(item, recovery, live?.Metadata.Uid)
        {
            UndeletedUid = options.IsUndoingDeletion ? saved.Metadata.Uid : null,
        };
    }
}
