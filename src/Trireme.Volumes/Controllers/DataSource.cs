using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;

namespace Trireme.Volumes.Controllers;

/// <summary>The resolved data source of a claim. A null mode allows any.</summary>
internal sealed record DataSource(CloneSource Origin, long Bytes, string? Mode)
{
    private const string AllowModeChange = "snapshot.storage.kubernetes.io/allow-volume-mode-change";

    public static string? SnapshotOf(PersistentVolumeClaim claim) =>
        claim.Spec?.DataSource is { ApiGroup: SnapshotObject.Group, Kind: "VolumeSnapshot" } source
            ? source.Name
            : null;

    public static string? ClaimOf(PersistentVolumeClaim claim) =>
        claim.Spec?.DataSource is { ApiGroup: null or "", Kind: "PersistentVolumeClaim" } source ? source.Name : null;

    public static bool NeedsPopulator(PersistentVolumeClaim claim) =>
        claim.Spec is { DataSource: not null } or { DataSourceRef: not null }
        && (SnapshotOf(claim) ?? ClaimOf(claim)) is null;

    /// <summary>Returns null for a claim without a data source.</summary>
    public static async Task<DataSource?> ResolveAsync(
        VolumeContext context,
        PersistentVolumeClaim claim,
        CancellationToken cancellationToken
    )
    {
        if (SnapshotOf(claim) is { } snapshot)
        {
            return await FromSnapshotAsync(context, claim.Metadata.Namespace, snapshot, cancellationToken);
        }

        if (ClaimOf(claim) is not { } name)
        {
            return null;
        }

        var original = await context.Client.FindAsync<PersistentVolumeClaim>(
            claim.Metadata.Namespace,
            name,
            cancellationToken
        );
        var volume = await context.BoundVolumeAsync(original, cancellationToken);
        return VolumeContext.HandleOf(volume) is { } handle
            ? new DataSource(new CloneSource(handle), VolumeSizes.Of(volume!.Spec!.Capacity), volume.Spec.VolumeMode)
            : throw new VolumeRequestException($"the source claim {name} is not bound to a replicated volume");
    }

    private static async Task<DataSource> FromSnapshotAsync(
        VolumeContext context,
        string? @namespace,
        string name,
        CancellationToken cancellationToken
    )
    {
        var snapshot = await context.Client.FindAsync<VolumeSnapshot>(@namespace, name, cancellationToken)
            ?? throw new VolumeRequestException($"VolumeSnapshot {name} does not exist");
        var content = await context.Client.FindAsync<VolumeSnapshotContent>(
            null,
            snapshot.ContentName,
            cancellationToken
        );
        if (
            content is not { IsOurs: true, IsReady: true, Handle: { } handle }
            || content.SnapshotUid != snapshot.Metadata.Uid
        )
        {
            throw new VolumeRequestException($"VolumeSnapshot {name} is not a ready snapshot of a replicated volume");
        }

        var allowsAnyMode = content.Metadata.Annotations?.GetValueOrDefault(AllowModeChange) == "true";
        return new DataSource(
            new CloneSource(handle.Volume, handle.Name),
            content.RestoreSize,
            allowsAnyMode ? null : content.Text("spec", "sourceVolumeMode")
        );
    }
}
