using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Trash;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Copies;
using Trireme.Import.Restoring.Holding;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring;

/// <summary>Decides what brings saved objects and their claims' data back. It changes nothing.</summary>
public sealed class RestorePlanner(IApiClient client, IVolumeSource volumes, RestoreOptions options)
{
    private readonly ApiReader _reader = new(client);
    private readonly ObjectClient _objects = new(client);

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
        var problems = new List<string>();
        var isCopy = await MoveAsync(items, problems, cancellationToken);
        problems.AddRange(await CheckNamespacesAsync(items, cancellationToken));
        await KeepOtherReleasesAsync(items, cancellationToken);
        var pending = items.FindAll(item => item.IsWritten);
        var writer = new RestoreWriter(client, items, options.Replace);
        await ImportPlan.ForEachAsync(pending, CompareAsync, cancellationToken);

        var claimPlanner = new ClaimPlanner(client, volumes, options);
        var surveys = new List<NamespaceSurvey>();
        foreach (var space in claims.Where(claim => !claim.Key.IsSkipped).GroupBy(claim => claim.Key.Namespace))
        {
            var hold = await RestoreHold.ReadAsync(_objects, space.Key, cancellationToken);
            var steps = await claimPlanner.PlanAsync(space, hold.Record, cancellationToken);
            if (steps.Count > 0)
            {
                var survey = await NamespaceSurvey.ReadAsync(_objects, hold, items, steps, options, cancellationToken);
                problems.AddRange(await survey.FindProblemsAsync(_objects, cancellationToken));
                RecreatePods(survey);
                surveys.Add(survey);
            }
        }

        problems.AddRange(claimPlanner.Problems);
        var isRenamed = claims.Any(claim => claim.Key.Name != claim.Value.Metadata.Name);
        if ((isCopy || isRenamed) && !options.CopyAccess.HasFlag(CopyAccess.Volumes))
        {
            var filled = surveys.SelectMany(survey => survey.Claims).Where(claim => claim.Recovery.Volume is null);
            var others = claims.Keys.Where(claim => claim.IsWritten).Except(filled.Select(claim => claim.Item));
            problems.AddRange(await CopyVolumes.FindProblemsAsync(client, others, cancellationToken));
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
        return new(client, objects, writer, pending, surveys, options.Timeout)
        {
            Problems = problems,
            Effects = RestoreEffects.Of(items, surveys, claimPlanner.LostData),
        };

        async Task CompareAsync(ImportItem item, CancellationToken stop)
        {
            var live = await _reader.FindAsync(item.Path, stop);
            writer.Compare(item, live);
            item.Former = item.Action is ImportAction.Update or ImportAction.Keep ? live : null;
        }
    }

    // A saved pod that the restore deletes is created again.
    private static void RecreatePods(NamespaceSurvey survey)
    {
        var deleted = survey
            .Workloads[WorkloadFate.Interrupted]
            .Concat(survey.Workloads[WorkloadFate.Restarted])
            .Where(workload => workload.Kind == "Pod" && survey.Options.Replace);
        foreach (var pod in deleted.Select(survey.Judge.SavedOf).Where(pod => pod is { IsSkipped: false }))
        {
            pod!.Decide(ImportAction.Create);
        }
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

    /// <summary>Applies <see cref="RestoreOptions.Move"/>. Returns whether the result is a copy, whose original exists.</summary>
    private async Task<bool> MoveAsync(
        List<ImportItem> items,
        List<string> problems,
        CancellationToken cancellationToken
    )
    {
        if (options.Move is not var (from, to) || from == to)
        {
            return false;
        }

        var original = await client.Confirmed().FindAsync<Namespace>(null, from, cancellationToken);
        var isCopy = original is { Metadata.DeletionTimestamp: null };
        new Relocation(from, to, isCopy ? new(options.CopyAccess) : null).Apply(items);
        if (
            isCopy
            && await CopyNetwork.ConfineAsync(_objects, items, to, options.CopyAccess, cancellationToken)
                is { } obstacle
        )
        {
            problems.Add(obstacle.Reason);
        }

        return isCopy;
    }
}
