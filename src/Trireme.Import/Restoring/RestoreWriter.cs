using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring;

/// <summary>Writes objects back as they were, so that Helm, GitOps tools and operators take them for their own.</summary>
/// <remarks>
/// Owners come after what they own, because an operator replaces a missing Secret or claim with an empty one. An object
/// keeps the restore's field manager until it has its owners again, so a repeated run knows what is left to do.
/// </remarks>
internal sealed class RestoreWriter(IApiClient client, IReadOnlyList<ImportItem> items, bool replace)
    : TargetWriter(client, "trireme-restore")
{
    private static readonly string[] s_serviceAddresses =
    [
        "clusterIP",
        "clusterIPs",
        "ipFamilies",
        "healthCheckNodePort",
    ];

    private readonly ILookup<string?, ImportItem> _byUid = items.ToLookup(item => item.Source.Metadata.Uid);
    private readonly System.Collections.Concurrent.ConcurrentQueue<ImportItem> _unfinished = [];

    // A StatefulSet would create an empty claim in its place.
    public override bool GuardsWorkloads(ImportItem item) => base.GuardsWorkloads(item) || item.IsClaim;

    public override void Compare(ImportItem item, ApiDocument? live)
    {
        var (action, reason) = live is null ? (ImportAction.Create, null) : CompareExisting(item, live);
        item.Decide(action, reason);
        item.TargetUid = action == ImportAction.Fail ? null : live?.Metadata.Uid;
    }

    /// <summary>Gives the written objects their owners and field managers.</summary>
    public Task HandOverAsync(CancellationToken cancellationToken)
    {
        var written = _unfinished.Distinct().ToList();
        _unfinished.Clear();
        return ImportPlan.ForEachAsync(written, HandOverAsync, cancellationToken);
    }

    protected override ApiDocument Body(ImportItem item, ApiDocument? live)
    {
        var body = PortableForm.Of(item.Kind, item.Source);
        if (live is not null)
        {
            body = new(PortableForm.Difference(PortableForm.Of(item.Kind, live).Root, body.Root));
            body.Metadata.ResourceVersion = live.Metadata.ResourceVersion;
            return body;
        }

        // The garbage collector's own finalizers belong to a deletion.
        body.Metadata.Finalizers = [.. item.Source.Metadata.Finalizers.Except(["orphan", "foregroundDeletion"])];
        foreach (var field in item.Kind == "Service" ? s_serviceAddresses : [])
        {
            body.Spec![field] = item.Source.Spec?[field]?.DeepClone();
        }

        if (IsFinishedJob(item))
        {
            body.Spec!["suspend"] = true;
        }

        // A definition without a status subresource takes it here, and built-in kinds have no use for it.
        body["status"] = ImportItem.IsBuiltIn(item.Resource.Group) ? null : SavedStatus(item);
        return body;
    }

    protected override async Task FinishAsync(ImportItem item, ApiDocument stored, CancellationToken cancellationToken)
    {
        item.Stored = stored;
        if (Managers(stored).Any(IsOwn))
        {
            await (IsFinishedJob(item) ? FinishJobAsync(item, cancellationToken) : Task.CompletedTask);
            _unfinished.Enqueue(item);
        }

        var wasInterrupted =
            item.Action == ImportAction.Unchanged && stored.Status is null && Managers(stored).Any(IsOwn);
        if (
            !(item.Action == ImportAction.Create || wasInterrupted)
            || SavedStatus(item) is not { } status
            || !await NeedsStatusAsync(item, stored, cancellationToken)
        )
        {
            return;
        }

        try
        {
            await SendAsync(item, new(new() { ["status"] = status }), isDryRun: false, cancellationToken, "/status");
        }
        catch (ApiException error)
        {
            item.Warnings.Add($"Its status was not restored. {Describe(item, error)}");
        }
    }

    private static bool IsFinishedJob(ImportItem item) => item.Kind == "Job" && DerivedObjects.IsFinished(item);

    // Pods often wait for a Job to have succeeded. It stays suspended until it has its status, so it never runs again.
    private async Task FinishJobAsync(ImportItem item, CancellationToken cancellationToken)
    {
        var spec = new ApiObject { ["suspend"] = item.Source.Spec?.GetBoolean("suspend") ?? false };
        try
        {
            var status = new ApiDocument(new() { ["status"] = SavedStatus(item) });
            await SendAsync(item, status, isDryRun: false, cancellationToken, "/status");
            await SendAsync(item, new(new() { ["spec"] = spec }), isDryRun: false, cancellationToken);
        }
        catch (ApiException error) when (error.IsNotFound)
        {
            // Its time to live has passed.
        }
    }

    // A new object starts at generation 1.
    private static ApiObject? SavedStatus(ImportItem item)
    {
        var status = item.Source.Status?.Clone();
        status?.Remove("observedGeneration");
        return status;
    }

    private static IEnumerable<string> AddressesOf(ApiDocument service) =>
        service.Status.Objects("loadBalancer", "ingress").Select(ingress => ingress.Text("ip"));

    // Operators keep state there that they cannot find again, and DNS names point at a load balancer's address.
    private async Task<bool> NeedsStatusAsync(ImportItem item, ApiDocument stored, CancellationToken cancellationToken)
    {
        if (item.Kind != "Service" || !AddressesOf(item.Source).Any())
        {
            return !ImportItem.IsBuiltIn(item.Resource.Group) && !ApiNode.DeepEquals(stored.Status, SavedStatus(item));
        }

        var services = await Reader.ListAsync(Service.Resource, null, "", cancellationToken);
        return !services.SelectMany(AddressesOf).Intersect(AddressesOf(item.Source)).Any();
    }

    private (ImportAction, string?) CompareExisting(ImportItem item, ApiDocument live)
    {
        var (saved, current) = (PortableForm.Of(item.Kind, item.Source), PortableForm.Of(item.Kind, live));
        var isOverwritable = item is { Resource.Namespaced: true, IsHelmRecord: false, Kind: not ("Pod" or "Job") };
        return item switch
        {
            _ when live.Metadata.IsTerminating => (ImportAction.Fail, "It is being deleted"),

            // The plan has decided about its data.
            { IsClaim: true } => (ImportAction.Unchanged, null),
            _ when ApiDocument.DeepEquals(saved, current) => (ImportAction.Unchanged, null),
            _ when IsFinishedJob(item) && Managers(live).Any(IsOwn) => (ImportAction.Unchanged, null),
            _ when ImportRecord.IsBlankDefaultAccount(item, current) => (ImportAction.Update, null),
            _ when GitOpsTool.From(item.Resource, live) is { IsPaused: true } => (
                ImportAction.Keep,
                "It is paused, and the saved one would resume it"
            ),
            _ when !isOverwritable => (ImportAction.Keep, "It exists, and differs from the saved one"),
            _ when replace => (ImportAction.Update, null),
            _ => (ImportAction.Keep, "It exists, and differs from the saved one. --replace overwrites it"),
        };
    }

    private async Task HandOverAsync(ImportItem item, CancellationToken cancellationToken)
    {
        var owners = new List<ApiNode>();
        foreach (var reference in item.Source.Metadata.Node.Objects("ownerReferences"))
        {
            var restored = _byUid[reference.Text("uid")].FirstOrDefault(owner => !owner.IsSkipped);
            if (restored is { TargetUid: null })
            {
                return;
            }

            if ((restored?.TargetUid ?? await FindOwnerAsync(item, reference, cancellationToken)) is { } uid)
            {
                var copy = reference.Clone();
                copy["uid"] = uid;
                owners.Add(copy);
            }
        }

        try
        {
            // One empty entry clears the list.
            var managers = new ApiArray(SourceManagers(item).DefaultIfEmpty([]));
            await (owners.Count > 0 ? PatchAsync("ownerReferences", new(owners)) : Task.CompletedTask);
            await PatchAsync("managedFields", managers);
        }
        catch (ApiException error) when (error.IsNotFound)
        {
            // Its controller has removed it already.
        }
        catch (ApiException)
        {
            // An operator may also replace what it finds without an owner, as CloudNativePG does with its Services.
            if ((await Reader.FindAsync(item.Path, cancellationToken))?.Metadata.Uid == item.TargetUid)
            {
                throw;
            }
        }

        Task PatchAsync(string field, ApiArray value)
        {
            var metadata = new ApiObject { ["uid"] = item.TargetUid, [field] = value };
            return SendAsync(item, new(new() { ["metadata"] = metadata }), isDryRun: false, cancellationToken);
        }
    }

    // With a reference to an owner that is gone, the garbage collector would delete the object again.
    private async Task<string?> FindOwnerAsync(
        ImportItem item,
        ApiObject reference,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var served = await Reader.ResourcesAsync(GroupVersion.Of(reference.Text("apiVersion")), cancellationToken);
            var owner = served.Find(resource => resource.Kind == reference.Text("kind")) is { } kind
                ? await Reader.FindAsync(
                    kind.Path(kind.Namespaced ? item.Namespace : null, reference.Text("name")),
                    cancellationToken
                )
                : null;
            return owner is { Metadata.IsTerminating: false } ? owner.Metadata.Uid : null;
        }
        catch (ApiException error) when (error.IsNotFound)
        {
            return null;
        }
    }
}
