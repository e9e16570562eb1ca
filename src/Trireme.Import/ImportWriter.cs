using System.Net;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;

namespace Trireme.Import;

/// <summary>Writes copies of another cluster's objects, and marks them for later runs.</summary>
internal sealed class ImportWriter(IApiClient client, ImportRecord record) : TargetWriter(client, ImportRecord.Manager)
{
    /// <summary>Asks the target, in a dry run, whether it would accept the object.</summary>
    /// <param name="item">Receives the decision and the server's warnings.</param>
    /// <param name="adapt">Replaces what a new object names and the target does not have yet.</param>
    /// <param name="cancellationToken">Ends the requests.</param>
    public async Task TryAsync(ImportItem item, Action<ApiDocument> adapt, CancellationToken cancellationToken)
    {
        var live = await Reader.FindAsync(item.Path, cancellationToken);
        record.Compare(item, live);
        if (!item.IsWritten)
        {
            return;
        }

        var body = Body(item, live);
        if (live is null)
        {
            adapt(body);
        }

        try
        {
            await SendAsync(item, body, isDryRun: true, cancellationToken);
        }
        catch (ApiException e) when (live is null && MayPassLater(item, body, e))
        {
            // Its definition, account or class is created first in the real run.
        }
    }

    public override void Compare(ImportItem item, ApiDocument? live) => record.Compare(item, live);

    private static bool MayPassLater(ImportItem item, ApiDocument body, ApiException error) =>
        error.Code switch
        {
            HttpStatusCode.NotFound or HttpStatusCode.Conflict => true,
            HttpStatusCode.Forbidden => item.Kind == "Pod" || (body.Metadata.Namespace ?? "") != item.Namespace,
            _ => false,
        };

    protected override ApiDocument Body(ImportItem item, ApiDocument? live)
    {
        var body = PortableForm.Desired(item);
        var annotation = record.For(item, body);
        if (live is not null)
        {
            body = new(PortableForm.Difference(PortableForm.Of(item.Kind, live).Root, body.Root));
            body.Metadata.ResourceVersion = live.Metadata.ResourceVersion;
        }
        else
        {
            body.Metadata.OwnerReferences = new(OwnerReferences(item));
            body.Metadata.ManagedFields = new(SourceManagers(item));
            if (ServiceAddresses.PinnedClusterIP(item) is { } address)
            {
                body.Spec!["clusterIP"] = address;
            }
        }

        body.Metadata.SetAnnotation(ImportRecord.Annotation, annotation);
        return body;
    }

    // With the source's UIDs, the garbage collector would delete the copy.
    private static IEnumerable<ApiNode> OwnerReferences(ImportItem item)
    {
        foreach (var reference in item.Source.Metadata.Node.Objects("ownerReferences"))
        {
            if (item.Owners.Find(owner => owner.Source.Metadata.Uid == reference.Text("uid"))?.TargetUid is { } uid)
            {
                var copy = reference.Clone();
                copy["uid"] = uid;
                yield return copy;
            }
        }
    }

    /// <summary>Records what the target stored, and returns the fields to their managers in the source.</summary>
    /// <remarks>
    /// While the import owns a field, a server-side apply by Helm 4, Flux or kubectl that changes it is a conflict.
    /// If a run is killed before this step, the next one finds its manager entry and finishes.
    /// </remarks>
    protected override async Task FinishAsync(ImportItem item, ApiDocument stored, CancellationToken cancellationToken)
    {
        var annotation = item.IsWritten
            ? record.For(item, stored)
            : stored.Metadata.GetAnnotation(ImportRecord.Annotation);
        if (annotation != stored.Metadata.GetAnnotation(ImportRecord.Annotation))
        {
            var patch = new ApiDocument([]) { Metadata = { Uid = stored.Metadata.Uid } };
            patch.Metadata.SetAnnotation(ImportRecord.Annotation, annotation!);
            stored = await SendAsync(item, patch, isDryRun: false, cancellationToken);
        }

        for (var attempt = 1; record.IsCopy(stored) && Managers(stored).Any(IsOwn); attempt++)
        {
            var isUntouched = annotation == record.For(item, stored);
            var managers = isUntouched
                ? SourceManagers(item).Concat(Managers(stored).Where(IsStatus))
                : Managers(stored).Where(entry => !IsOwn(entry));

            // One empty entry clears the list.
            var patch = new ApiDocument([])
            {
                Metadata =
                {
                    ResourceVersion = stored.Metadata.ResourceVersion,
                    ManagedFields = new(managers.DefaultIfEmpty([])),
                },
            };
            try
            {
                await SendAsync(item, patch, isDryRun: false, cancellationToken);
                return;
            }
            catch (ApiException e) when (e.IsConflict && attempt < MaxAttempts)
            {
                stored = await Reader.GetAsync(item.Path, cancellationToken);
            }
        }
    }
}
