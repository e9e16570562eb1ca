using Trireme.Api.Volumes;

namespace Trireme.ApiServer.Admission;

/// <summary>Claims that pods use, and volumes and classes of attributes that claims have, outlast their deletion until nobody needs them: controllers take the finalizers off.</summary>
internal sealed class StorageObjectInUseProtection : IAdmissionPlugin
{
    /// <inheritdoc/>
    public string Name => "StorageObjectInUseProtection";

    /// <inheritdoc/>
    public ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var finalizer = request.IsCore("persistentvolumeclaims") ? VolumeClaims.ClaimProtection
            : request.IsCore("persistentvolumes") ? VolumeClaims.VolumeProtection
            : request.Resource is { Group: "storage.k8s.io", Plural: "volumeattributesclasses" } ? VolumeClaims.AttributesClassProtection
            : null;
        if (finalizer is not null && request is { Operation: AdmissionOperation.Create, Object.Metadata: { } metadata } && !metadata.Finalizers.Contains(finalizer))
        {
            metadata.Finalizers = [.. metadata.Finalizers, finalizer];
        }

        return ValueTask.CompletedTask;
    }
}
