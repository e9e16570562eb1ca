using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>A VolumeAttributesClass that is deleted stays until no volume has it, and no claim has it, wants it or is on its way to it.</summary>
internal sealed class AttributesClassProtectionController : ProtectionController<VolumeAttributesClass>
{
    private readonly ISharedInformer<PersistentVolumeClaim> _claims;
    private readonly ISharedInformer<PersistentVolume> _volumes;

    public AttributesClassProtectionController(ControllerContext context)
        : base("volumeattributesclass-protection-controller", VolumeClaims.AttributesClassProtection, context)
    {
        (_claims, _volumes) = (context.Informers.For<PersistentVolumeClaim>(), context.Informers.For<PersistentVolume>());
        _claims.AddEventHandler(new ResourceEventHandler<PersistentVolumeClaim>(null, (old, now) => Released(NamedBy(old).Except(NamedBy(now))), gone => Released(NamedBy(gone))));
        _volumes.AddEventHandler(new ResourceEventHandler<PersistentVolume>(null, (old, now) => Released(NamedBy(old).Except(NamedBy(now))), gone => Released(NamedBy(gone))));
    }

    /// <inheritdoc/>
    protected override async Task<bool> IsUsedAsync(VolumeAttributesClass obj, CancellationToken cancellationToken)
    {
        var name = obj.Metadata.Name;

        // The caches may not have heard of a claim that has just been made.
        return _claims.Indexer.List().SelectMany(NamedBy).Concat(_volumes.Indexer.List().SelectMany(NamedBy)).Contains(name)
            || (await Client.Confirmed().ListAsync<PersistentVolumeClaim>(null, null, cancellationToken)).Items.SelectMany(NamedBy).Contains(name)
            || (await Client.Confirmed().ListAsync<PersistentVolume>(null, null, cancellationToken)).Items.SelectMany(NamedBy).Contains(name);
    }

    private static IEnumerable<string?> NamedBy(PersistentVolumeClaim claim) =>
        [claim.Spec?.VolumeAttributesClassName, claim.Status?.CurrentVolumeAttributesClassName, claim.Status?.ModifyVolumeStatus?.TargetVolumeAttributesClassName];

    private static IEnumerable<string?> NamedBy(PersistentVolume volume) => [volume.Spec?.VolumeAttributesClassName];

    private void Released(IEnumerable<string?> names)
    {
        foreach (var name in names)
        {
            if (name is not null && Objects.Indexer.Get(null, name) is { } released)
            {
                Enqueue(released);
            }
        }
    }
}
