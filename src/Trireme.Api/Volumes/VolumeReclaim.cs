namespace Trireme.Api.Volumes;

/// <summary>What the volume controller and the provisioners agree on about deleting a volume's data.</summary>
public static class VolumeReclaim
{
    /// <summary>Kubernetes' finalizer that keeps the policy in force when a volume is deleted before its claim.</summary>
    public const string Finalizer = "external-provisioner.volume.kubernetes.io/finalizer";

    /// <summary>"true" on a volume permits deleting data whose release this cluster did not see.</summary>
    public const string DeleteOrphanAnnotation = "trireme.dev/delete-orphan";

    /// <summary>The status reason of a local volume that was released by another claim than its first.</summary>
    /// <remarks>Earlier versions kept the data of such volumes, and an upgrade must not delete it.</remarks>
    public const string LaterClaimDeleted = "LaterClaimDeleted";
}
