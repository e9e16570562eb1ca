using System.Net;
using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;

namespace Trireme.Import;

/// <summary>Writes single objects to the target. It never deletes, and changes only the version that it has compared.</summary>
internal abstract partial class TargetWriter(IApiClient client, string manager)
{
    protected const int MaxAttempts = 10;

    protected ApiReader Reader { get; } = new(client);

    /// <summary>Decides what to do with an item, given the target's object of its name.</summary>
    public abstract void Compare(ImportItem item, ApiDocument? live);

    /// <summary>Whether the workloads of a namespace must not start without this object.</summary>
    public virtual bool GuardsWorkloads(ImportItem item) => item.Kind == "NetworkPolicy";

    public async Task WriteAsync(ImportItem item, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var live = await Reader.FindAsync(item.Path, cancellationToken);
            Compare(item, live);
            try
            {
                var stored = item.IsWritten
                    ? await SendAsync(item, Body(item, live), isDryRun: false, cancellationToken)
                    : live!;
                item.TargetUid = stored.Metadata.Uid;
                await FinishAsync(item, stored, cancellationToken);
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

    /// <summary>The new object, or the merge patch for an existing one.</summary>
    protected abstract ApiDocument Body(ImportItem item, ApiDocument? live);

    protected abstract Task FinishAsync(ImportItem item, ApiDocument stored, CancellationToken cancellationToken);

    protected IEnumerable<ApiObject> SourceManagers(ImportItem item) =>
        item.MappedTo is null ? Managers(item.Source).Where(entry => !IsStatus(entry) && !IsOwn(entry)) : [];

    protected static IEnumerable<ApiObject> Managers(ApiDocument document) =>
        document.Metadata.Node.Objects("managedFields");

    protected static bool IsStatus(ApiObject entry) => entry.Text("subresource") == "status";

    protected bool IsOwn(ApiObject entry) => entry.Text("manager") == manager;

    protected async Task<ApiDocument> SendAsync(
        ImportItem item,
        ApiDocument body,
        bool isDryRun,
        CancellationToken cancellationToken,
        string subresource = ""
    )
    {
        var isPatch = body.Metadata.Name is null;
        var (method, path, type) = isPatch
            ? (HttpMethod.Patch, item.Path + subresource, "application/merge-patch+json")
            : (HttpMethod.Post, item.Resource.Path(body.Metadata.Namespace), "application/json");
        var query = $"?fieldManager={manager}{(isDryRun ? "&dryRun=All" : "")}";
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

    [GeneratedRegex("""\{.*\}|"(\\.|[^"\\])*"|".*""", RegexOptions.NonBacktracking)]
    private static partial Regex Value();

    [GeneratedRegex(@"\\(.)")]
    private static partial Regex Escape();
}
