using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Trash;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Trash;

/// <summary>Serves <see cref="TrashEntry.Path"/> and what is below it.</summary>
internal sealed class TrashHandler(TrashStore trash)
{
    public async Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        var path = info.Path.Split('/', StringSplitOptions.RemoveEmptyEntries)[1..];
        if (user.NodeName is null || path is not ["volumes", ..])
        {
            // Roles for monitoring often allow all non-resource URLs, and the trash holds every namespace's Secrets.
            var everything = info with { IsResourceRequest = true, Verb = "*", Group = "*", Resource = "*" };
            await AdditionalRights.DemandAsync(http, everything, user);
        }

        var stop = http.RequestAborted;
        var answer = (info.Verb, path) switch
        {
            ("get", []) => await ListAsync(stop),
            ("post", []) => await ReadAsync(await IdsAsync(http), stop),
            ("delete", []) when http.Request.Query.ContainsKey("all") => await RemoveAsync(
                await trash.ScanAsync("", stop).Select(trash.IdOf).ToListAsync(stop),
                stop
            ),
            ("delete", []) => await RemoveAsync(await IdsAsync(http), stop),
            ("get", ["volumes"]) => await ListVolumesAsync(user, stop),
            ("delete", ["volumes", var name]) => await TakeVolumeAsync(name, user, stop),
            _ => throw new ApiStatusException(ApiStatus.MethodNotAllowed()),
        };
        await JsonAnswer.WriteAsync(http, answer.ToUtf8());
    }

    private static async Task<List<string>> IdsAsync(HttpContext http)
    {
        try
        {
            return [.. ApiDocument.Parse(await JsonAnswer.ReadBodyAsync(http)).Root.GetArray("ids")?.Strings ?? []];
        }
        catch (ApiDocumentException error)
        {
            throw new ApiStatusException(ApiStatus.BadRequest(error.Message));
        }
    }

    private static ApiObject MetadataOf(TrashEntry entry)
    {
        entry.Document.Root.RemoveAll(name => name is not ("apiVersion" or "kind" or "metadata"));
        entry.Document.Metadata.ManagedFields = null;
        entry.Document.Metadata.Annotations?.Remove(WellKnownAnnotations.LastApplied);
        return entry.ToJson();
    }

    private async Task<ApiObject> ListAsync(CancellationToken stop) =>
        new()
        {
            ["items"] = new ApiArray(await trash.ListAsync("", stop).Select(MetadataOf).ToListAsync(stop)),
            ["retentionSeconds"] = (long)trash.Retention.TotalSeconds,
            ["gap"] = await trash.ReadGapAsync(stop) ?? 0,
        };

    private async Task<ApiObject> ReadAsync(List<string> ids, CancellationToken stop)
    {
        var items = new ApiArray();
        foreach (var id in ids)
        {
            if (await trash.FindAsync(id, stop) is { } entry)
            {
                items.Add(entry.ToJson());
            }
        }

        return new() { ["items"] = items };
    }

    private async Task<ApiObject> RemoveAsync(List<string> ids, CancellationToken stop)
    {
        await trash.RemoveAsync(ids, stop);
        return new() { ["removed"] = ids.Count };
    }

    private async Task<ApiObject> ListVolumesAsync(UserInfo user, CancellationToken stop)
    {
        var volumes = await VolumesAsync("", user, stop);
        var deleted = new ApiObject();
        foreach (var entry in volumes.OrderBy(entry => entry.Revision))
        {
            deleted[entry.Document.Metadata.Name!] = entry.Deleted.ToUnixTimeMilliseconds();
        }

        return new()
        {
            ["names"] = ApiArray.OfStrings(volumes.Select(entry => entry.Document.Metadata.Name!)),
            ["deleted"] = deleted,
        };
    }

    private async Task<ApiObject> TakeVolumeAsync(string name, UserInfo user, CancellationToken stop)
    {
        var removed = 0;
        foreach (var entry in await VolumesAsync(name + "/", user, stop))
        {
            removed += await trash.TryTakeAsync(entry, stop) ? 1 : 0;
        }

        return new() { ["removed"] = removed };
    }

    private ValueTask<List<TrashEntry>> VolumesAsync(string start, UserInfo user, CancellationToken stop) =>
        trash
            .ListAsync($"{TrashStore.Volumes}/{start}", stop)
            .Where(entry =>
                user.NodeName is not { } node
                || entry.Document.Metadata.GetAnnotation(VolumeClaims.SelectedNode) == node
            )
            .ToListAsync(stop);
}
