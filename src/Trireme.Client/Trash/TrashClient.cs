using System.Net;
using Trireme.Api.Documents;
using Trireme.Api.Trash;
using Trireme.Primitives;

namespace Trireme.Client.Trash;

/// <summary>What the trash holds.</summary>
/// <param name="Entries">With their objects' metadata only, oldest first.</param>
/// <param name="Retention">Zero if the trash is off.</param>
/// <param name="Gap">Objects that were deleted until then may be missing, because space was short.</param>
public sealed record TrashContents(IReadOnlyList<TrashEntry> Entries, TimeSpan Retention, DateTimeOffset Gap);

/// <summary>Reads and empties the API server's trash.</summary>
public sealed class TrashClient(IApiClient client)
{
    private const int PageSize = 50;

    public async Task<TrashContents> ListAsync(CancellationToken cancellationToken)
    {
        var list = await SendAsync(HttpMethod.Get, TrashEntry.Path, null, cancellationToken);
        return new(
            [.. EntriesOf(list).OrderBy(entry => entry.Revision)],
            TimeSpan.FromSeconds(list.GetInt64("retentionSeconds") ?? 0),
            DateTimeOffset.FromUnixTimeMilliseconds(list.GetInt64("gap") ?? 0)
        );
    }

    /// <summary>The entries with their whole objects. Those that have left the trash are missing.</summary>
    public async Task<List<TrashEntry>> ReadAsync(IEnumerable<TrashEntry> entries, CancellationToken cancellationToken)
    {
        var read = new List<TrashEntry>();
        foreach (var page in entries.Chunk(PageSize))
        {
            read.AddRange(EntriesOf(await SendAsync(HttpMethod.Post, TrashEntry.Path, page, cancellationToken)));
        }

        return read;
    }

    public async Task RemoveAsync(IEnumerable<TrashEntry> entries, CancellationToken cancellationToken)
    {
        foreach (var page in entries.Chunk(10 * PageSize))
        {
            await SendAsync(HttpMethod.Delete, TrashEntry.Path, page, cancellationToken);
        }
    }

    public Task RemoveAllAsync(CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Delete, TrashEntry.Path + "?all", null, cancellationToken);

    /// <summary>The names of the PersistentVolumes in the trash. A node gets only its own.</summary>
    public async Task<HashSet<string>> ListVolumesAsync(CancellationToken cancellationToken)
    {
        var list = await SendAsync(HttpMethod.Get, TrashEntry.VolumesPath, null, cancellationToken);
        return [.. list.GetArray("names")?.Strings ?? throw new ConfigurationException("The trash lists no volumes")];
    }

    /// <summary>When the PersistentVolumes in the trash were deleted. Empty if the server is of release 0.4.0.</summary>
    public async Task<Dictionary<string, DateTimeOffset>> ReadDeletionTimesAsync(CancellationToken cancellationToken)
    {
        var list = await SendAsync(HttpMethod.Get, TrashEntry.VolumesPath, null, cancellationToken);
        var times = new Dictionary<string, DateTimeOffset>();
        foreach (var name in list.GetArray("names")?.Strings ?? [])
        {
            if (list.GetObject("deleted")?.GetInt64(name) is { } milliseconds)
            {
                times[name] = DateTimeOffset.FromUnixTimeMilliseconds(milliseconds);
            }
        }

        return times;
    }

    /// <summary>Removes a PersistentVolume from the trash. False if somebody else was first.</summary>
    public async Task<bool> TryTakeVolumeAsync(string name, CancellationToken cancellationToken)
    {
        var path = $"{TrashEntry.VolumesPath}/{Uri.EscapeDataString(name)}";
        return (await SendAsync(HttpMethod.Delete, path, null, cancellationToken)).GetInt64("removed") > 0;
    }

    private static IEnumerable<TrashEntry> EntriesOf(ApiObject list) =>
        (list.GetArray("items")?.Objects ?? []).Select(TrashEntry.FromJson);

    private async Task<ApiObject> SendAsync(
        HttpMethod method,
        string path,
        TrashEntry[]? entries,
        CancellationToken cancellationToken
    )
    {
        ReadOnlyMemory<byte>? body = null;
        if (entries is not null)
        {
            body = new ApiObject { ["ids"] = ApiArray.OfStrings(entries.Select(entry => entry.Id)) }.ToUtf8();
        }

        using var response = await client.SendAsync(method, path, body, "application/json", cancellationToken);
        var answer = await response.Content.ReadAsByteArrayAsync(cancellationToken);
        return response.StatusCode switch
        {
            HttpStatusCode.OK => ConfigurationException.Reading("The trash", () => ApiDocument.Parse(answer).Root),
            HttpStatusCode.NotFound => throw new ConfigurationException(
                "This API server has no trash: it is not Trireme's, or of release 0.3.0 or earlier"
            ),
            _ => throw ApiException.From(response.StatusCode, answer),
        };
    }
}
