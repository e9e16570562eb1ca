using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;

namespace Trireme.Volumes.Controllers;

/// <summary>Creates the volume and the PersistentVolume for a pending claim.</summary>
/// <remarks>Copies can take hours, so they have an instance of their own and never delay an empty volume.</remarks>
internal sealed class Provisioner(VolumeContext context, bool forCopies)
    : Reconciler<PersistentVolumeClaim>(context, context.Informers)
{
    /// <summary>On a claim while its data source is copied, so that an abandoned copy is removed.</summary>
    private const string CopyFinalizer = $"{ReplicatedStorage.Driver}/copying";

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(2);

    protected override string FailureReason => "ProvisioningFailed";

    /// <summary>Whether the claim waits for a volume from this driver.</summary>
    public static bool IsWanted(PersistentVolumeClaim claim) =>
        claim is { Metadata.DeletionTimestamp: null, Spec.VolumeName: null or "" }
        && claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumes.WantedOf) == ReplicatedStorage.Driver;

    internal override async Task<TimeSpan?> ReconcileAsync(
        PersistentVolumeClaim cached,
        CancellationToken cancellationToken
    )
    {
        var isCopy = cached.Spec?.DataSource is not null;
        if (isCopy != forCopies)
        {
            return null;
        }

        var isWanted = IsWanted(cached);
        if (!(isWanted || cached.HasFinalizer(CopyFinalizer)) || !await IsCurrentAsync(cached, cancellationToken))
        {
            return null;
        }

        var name = VolumePlan.NameOf(cached);
        if (
            cached.Spec?.VolumeName != name
            && await Client.FindAsync<PersistentVolume>(null, name, cancellationToken) is null
        )
        {
            if (isWanted)
            {
                return await ProvisionAsync(cached, cancellationToken);
            }

            await DiscardCopyAsync(name, cancellationToken);
        }

        await Client.SetFinalizerAsync(cached, CopyFinalizer, false, cancellationToken);
        return null;
    }

    private static PersistentVolume Describe(
        PersistentVolumeClaim claim,
        StorageClass storageClass,
        VolumePlan plan,
        Dictionary<string, string> attributes
    ) =>
        new()
        {
            Metadata = new ObjectMeta
            {
                Name = plan.Handle.Name,
                Annotations = new() { [LocalVolumes.ProvisionedBy] = ReplicatedStorage.Driver },
            },
            Spec = new PersistentVolumeSpec
            {
                AccessModes = claim.Spec!.AccessModes,
                Capacity = new() { [VolumeSizes.Storage] = VolumeSizes.ToQuantity(plan.Bytes) },
                ClaimRef = VolumeClaims.ReferenceTo(claim),
                MountOptions = storageClass.MountOptions,
                PersistentVolumeReclaimPolicy = storageClass.ReclaimPolicy,
                StorageClassName = storageClass.Metadata.Name,
                VolumeMode = plan.Mode,
                Csi = new()
                {
                    Driver = ReplicatedStorage.Driver,
                    VolumeHandle = plan.Handle.ToString(),
                    FsType = plan.FsType,
                    VolumeAttributes = attributes,
                },
            },
        };

    private async Task<TimeSpan?> ProvisionAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        if (DataSource.NeedsPopulator(claim))
        {
            Context.Events.Event(claim, "Normal", "Provisioning", "Waiting for a volume populator for the data source");
            return null;
        }

        var storageClass = claim.Spec!.StorageClassName is { Length: > 0 } name
            ? await Client.FindAsync<StorageClass>(null, name, cancellationToken)
            : null;
        if (storageClass is not { Provisioner: ReplicatedStorage.Driver })
        {
            throw new VolumeRequestException("the claim's StorageClass is missing or has another provisioner");
        }

        var source = await DataSource.ResolveAsync(Context, claim, cancellationToken);
        var plan = VolumePlan.For(claim, storageClass, source);
        await Client.SetFinalizerAsync(claim, CopyFinalizer, source is not null, cancellationToken);
        var store = Context.StoreOf(plan.Handle.Kind);
        if (
            await store.CreateAsync(plan.Handle.Name, plan.Bytes, source?.Origin, cancellationToken)
            is not { } attributes
        )
        {
            var awaited = source is null ? "a CephFS metadata server" : "the copy of the data source";
            Context.Events.Event(claim, "Normal", "Provisioning", $"Waiting for {awaited}");
            return s_pollInterval;
        }

        await store.SetMetadataAsync(
            plan.Handle.Name,
            CephNames.ClaimKey,
            $"{claim.Metadata.Namespace}/{claim.Metadata.Name}",
            cancellationToken
        );
        await store.SetMetadataAsync(plan.Handle.Name, CephNames.VolumeModeKey, plan.Mode, cancellationToken);
        await Client.CreateAsync(Describe(claim, storageClass, plan, attributes), cancellationToken);
        Context.Events.Event(
            claim,
            "Normal",
            "ProvisioningSucceeded",
            $"Successfully provisioned volume {plan.Handle.Name}"
        );
        return null;
    }

    private async Task DiscardCopyAsync(string name, CancellationToken cancellationToken)
    {
        foreach (var kind in Enum.GetValues<VolumeKind>())
        {
            // After a restore of etcd, a claim may look pending although its volume has been used since.
            var wasAttached =
                (await Context.Access.ReadAsync(new VolumeHandle(kind, name), cancellationToken)).Version > 0;
            if (!wasAttached)
            {
                await Context.StoreOf(kind).DeleteAsync(name, cancellationToken);
            }
        }
    }
}
