using System.Net;
using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;

namespace Trireme.Import;

/// <summary>Writes single objects to the target. It never deletes, and changes only the version that it has compared.</summary>
internal sealed partial class TargetWriter(IApiClient client, ImportRecord record)
{
    private const int MaxAttempts = 10;

    private readonly ApiReader _reader = new(client);

    /// <summary>Asks the target, in a dry run, whether it would accept the object.</summary>
    /// <param name="item">Receives the decision and the server's warnings.</param>
    /// <param name="adapt">Replaces what a new object names and the target does not have yet.</param>
    /// <param name="cancellationToken">Ends the requests.</param>
    public async Task TryAsync(ImportItem item, Action<ApiDocument> adapt, CancellationToken cancellationToken)
    {
        var live = await _reader.FindAsync(item.Path, cancellationToken);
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

    public async Task WriteAsync(ImportItem item, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var live = await _reader.FindAsync(item.Path, cancellationToken);
            record.Compare(item, live);
            try
            {
                var stored = item.IsWritten
                    ? await SendAsync(item, Body(item, live), isDryRun: false, cancellationToken)
                    : live!;
                item.TargetUid = stored.Metadata.Uid;
                await HandOverAsync(item, stored, cancellationToken);
                return;
            }
            catch (ApiException e) when (e.Code == HttpStatusCode.Conflict && attempt < MaxAttempts)
            {
                // Somebody else wrote first: compare again.
            }
        }
    }

    /// <summary>The server's error without the values that it quotes, which may be secret.</summary>
    public static string Describe(ImportItem item, ApiException error)
    {
        var causes = (error.Status.Details?.Causes ?? []).FindAll(cause => cause.Field is { Length: > 0 });
        if (item.Kind == "Secret")
        {
            return $"The target rejects it: {string.Join(", ", causes.Select(cause => cause.Field).Prepend(error.Code.ToString()))}";
        }

        // An update's error can continue with a diff of the whole object.
        var details = causes.Select(cause =>
            $"{cause.Field}: {Value().Replace((cause.Message ?? "").Split('\n')[0], "…")}"
        );
        return $"The target rejects it: {string.Join("; ", details.DefaultIfEmpty(error.Message))}";
    }

    private static bool MayPassLater(ImportItem item, ApiDocument body, ApiException error) =>
        error.Code switch
        {
            HttpStatusCode.NotFound or HttpStatusCode.Conflict => true,
            HttpStatusCode.Forbidden => item.Kind == "Pod" || (body.Metadata.Namespace ?? "") != item.Namespace,
            _ => false,
        };

    /// <summary>The new object, or the merge patch for an existing one.</summary>
    private ApiDocument Body(ImportItem item, ApiDocument? live)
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

    private static IEnumerable<ApiObject> SourceManagers(ImportItem item) =>
        item.MappedTo is null ? Managers(item.Source).Where(entry => !IsStatus(entry) && !IsOwn(entry)) : [];

    private static IEnumerable<ApiObject> Managers(ApiDocument document) =>
        document.Metadata.Node.Objects("managedFields");

    private static bool IsStatus(ApiObject entry) => entry.Text("subresource") == "status";

    private static bool IsOwn(ApiObject entry) => entry.Text("manager") == ImportRecord.Manager;

    /// <summary>Records what the target stored, and returns the fields to their managers in the source.</summary>
    /// <remarks>
    /// While the import owns a field, a server-side apply by Helm 4, Flux or kubectl that changes it is a conflict.
    /// If a run is killed before this step, the next one finds its manager entry and finishes.
    /// </remarks>
    private async Task HandOverAsync(ImportItem item, ApiDocument stored, CancellationToken cancellationToken)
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
                stored = await _reader.GetAsync(item.Path, cancellationToken);
            }
        }
    }

    private async Task<ApiDocument> SendAsync(
        ImportItem item,
        ApiDocument body,
        bool isDryRun,
        CancellationToken cancellationToken
    )
    {
        var isPatch = body.Metadata.Name is null;
        var (method, path, type) = isPatch
            ? (HttpMethod.Patch, item.Path, "application/merge-patch+json")
            : (HttpMethod.Post, item.Resource.Path(body.Metadata.Namespace), "application/json");
        var query = $"?fieldManager={ImportRecord.Manager}{(isDryRun ? "&dryRun=All" : "")}";
        using var response = await client.SendAsync(method, path + query, body.ToUtf8(), type, cancellationToken);

        // A webhook's warning about a Secret could quote it.
        if (item.Kind != "Secret")
        {
            item.Warnings.AddRange(
                response.Headers.Warning.Select(warning => Escape().Replace(warning.Text[1..^1], "$1"))
            );
        }

        try
        {
            return await ApiReader.ReadAsync(response, cancellationToken);
        }
        catch (ApiException e) when (ServiceAddresses.TryRelease(item, body, e))
        {
            return await SendAsync(item, body, isDryRun, cancellationToken);
        }
    }

    [GeneratedRegex("""\{.*\}|"(\\.|[^"\\])*"|".*""")]
    private static partial Regex Value();

    [GeneratedRegex(@"\\(.)")]
    private static partial Regex Escape();
}
