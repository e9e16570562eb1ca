using Trireme.Api.Documents;

namespace Trireme.ApiServer.Admission;

/// <summary>A claim grows only if its class says that volumes can: nobody would act on the wish otherwise.</summary>
internal sealed class PersistentVolumeClaimResize(ResourceLookup lookup) : IAdmissionPlugin
{
    /// <inheritdoc/>
    public string Name => "PersistentVolumeClaimResize";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (!request.IsCore("persistentvolumeclaims") || request is not { Object: { } claim, OldObject: { } old } || SizeOf(claim) <= SizeOf(old))
        {
            return;
        }

        var storageClass = old.Spec?.GetString("storageClassName") is { Length: > 0 } name ? await lookup.FindAsync("storage.k8s.io", "storageclasses", null, name, cancellationToken) : null;
        if (storageClass?["allowVolumeExpansion"]?.AsBoolean() != true)
        {
            throw request.Forbidden("only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize");
        }
    }

    private static decimal SizeOf(ApiDocument claim) => ResourceFields.Read(ResourceFields.Resources(claim.Spec ?? [], "requests"), "storage") ?? 0;
}
