using System.IO.Compression;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.Applications;

/// <summary>The Secrets in which Helm records the revisions of a release.</summary>
internal sealed class ReleaseRecords(ApiClient client, TimeProvider time)
{
    private const string Failed = "failed";
    private const string StatusLabel = "status";
    private const string ReleaseKey = "release";

    // A record's age is measured between a server's clock and the workstation's.
    private static readonly TimeSpan s_clockTolerance = TimeSpan.FromMinutes(5);

    /// <summary>How long the Helm that left a release pending may still run; null if it was not started here.</summary>
    public async Task<TimeSpan?> RemainingTimeAsync(ChartApplication chart, HelmRelease release, CancellationToken stop)
    {
        // An uninstall makes no revision, so the mark does not tell who started it.
        if (release.IsUninstalling)
        {
            return null;
        }

        var record = await FindAsync(chart, release.Revision, stop);
        var mark = RunMark.Of(record, release.Revision);
        if (release.IsRollingBack)
        {
            // Helm follows a failed upgrade with a rollback in the same run, as the next revision.
            var upgrade = await FindAsync(chart, release.Revision - 1, stop);
            mark = StatusOf(upgrade) == Failed ? RunMark.Of(upgrade, release.Revision - 1) : null;
        }

        return record?.Metadata.CreationTimestamp + mark?.MaxDuration + s_clockTolerance - time.GetUtcNow();
    }

    /// <summary>Records what Helm would have recorded before it ended. The release's objects stay as they are.</summary>
    /// <remarks>
    /// Helm has no command for this. Its rollback would delete what the revision has added, such as claims, and a first
    /// install has nothing to return to.
    /// </remarks>
    /// <exception cref="Primitives.ExpectedException">The record is unreadable, or has changed meanwhile.</exception>
    public async Task MarkFailedAsync(ChartApplication chart, HelmRelease release, CancellationToken stop)
    {
        var record = await FindAsync(chart, release.Revision, stop);
        if (record?.Data is not { } data || StatusOf(record) != release.Status)
        {
            throw new PhaseException($"the release {chart.Namespace}/{chart.Name} has changed meanwhile");
        }

        try
        {
            var content = Decode(data.GetValueOrDefault(ReleaseKey) ?? []);
            var info = content?["info"] as JsonObject ?? throw new InvalidDataException("It has no info");
            info["status"] = Failed;
            info["description"] = $"Interrupted while {release.Status}";
            data[ReleaseKey] = Encode(content!);
        }
        catch (Exception e) when (e is FormatException or InvalidDataException or JsonException)
        {
            throw new PhaseException($"Helm's Secret {chart.Namespace}/{record.Metadata.Name} cannot be read", e);
        }

        // The resource version makes this fail if anyone has written the record since it was read.
        record.Metadata.Labels![StatusLabel] = Failed;
        await client.UpdateAsync(record, stop);
    }

    private Task<Secret?> FindAsync(ChartApplication chart, int revision, CancellationToken stop) =>
        client.FindAsync<Secret>(chart.Namespace, $"sh.helm.release.v1.{chart.Name}.v{revision}", stop);

    private static string? StatusOf(Secret? record) => record?.Metadata.Labels?.GetValueOrDefault(StatusLabel);

    // JSON, gzipped, in Base64. JsonNode keeps the digits of the user's values as they are.
    private static JsonObject? Decode(byte[] stored)
    {
        using var packed = new MemoryStream(Base64Text.Decode(Encoding.ASCII.GetString(stored)));
        using var json = new GZipStream(packed, CompressionMode.Decompress);
        return JsonNode.Parse(json, documentOptions: new() { MaxDepth = 1000 }) as JsonObject;
    }

    private static byte[] Encode(JsonObject content)
    {
        using var packed = new MemoryStream();
        using (var json = new GZipStream(packed, CompressionLevel.SmallestSize))
        using (var writer = new Utf8JsonWriter(json))
        {
            content.WriteTo(writer);
        }

        return Encoding.ASCII.GetBytes(Convert.ToBase64String(packed.ToArray()));
    }
}
