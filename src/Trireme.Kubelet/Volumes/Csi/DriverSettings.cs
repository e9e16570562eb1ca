using System.Text.Json;
using Trireme.Api.Models;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client;
using Trireme.Component.Checkpoints;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>How drivers want to be called: their CSIDriver objects, kept on disk for when the API is away.</summary>
internal sealed class DriverSettings(IApiClient client, CheckpointStore store)
{
    /// <summary>An empty one for a driver that has no such object.</summary>
    /// <exception cref="ApiUnavailableException">The API is away, and has never been asked about this driver.</exception>
    public async Task<CSIDriverSpec> OfAsync(Driver driver, CancellationToken cancellationToken)
    {
        var file = Path.Combine("csi-drivers", driver.Name + ".json");
        var kept = store.Load(file);
        try
        {
            var spec = (await client.FindAsync<CSIDriver>(null, driver.Name, cancellationToken))?.Spec ?? new CSIDriverSpec();
            if (ModelJson.ToUtf8(spec) is var now && !now.AsSpan().SequenceEqual(kept))
            {
                store.TrySave(file, now);
            }

            return spec;
        }
        catch (ApiUnavailableException) when (Read(kept) is { } spec)
        {
            return spec;
        }
    }

    private static CSIDriverSpec? Read(byte[]? kept)
    {
        try
        {
            return kept is null ? null : ModelJson.Read<CSIDriverSpec>(kept);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
