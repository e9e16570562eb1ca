namespace Trireme.Api.Volumes;

/// <summary>The API names of the built-in storage on Ceph.</summary>
public static class ReplicatedStorage
{
    public const string StorageClass = "replicated";

    /// <summary>The CSI driver and provisioner, for both RBD and CephFS volumes.</summary>
    public const string Driver = "replicated.trireme.dev";

    /// <summary>The ConfigMap in kube-system that exists once storage is enabled.</summary>
    public const string SettingsConfigMap = "trireme-storage";

    /// <summary>The ConfigMap in kube-system with Ceph's last reported health.</summary>
    public const string StatusConfigMap = "trireme-storage-status";

    /// <summary>The ConfigMap in kube-system with the reports of witnesses, which have no Nodes.</summary>
    public const string WitnessesConfigMap = "trireme-storage-witnesses";

    /// <summary>On a Node: its side, if the data is on two. With a witness, either side continues alone.</summary>
    public const string SideAnnotation = "trireme.dev/side";

    /// <summary>With a node's name, the Secret in kube-system that holds its Ceph keys and instructions.</summary>
    public const string NodeSecretPrefix = "trireme-storage-node-";

    /// <summary>On a PersistentVolume: why its backup failed or is overdue.</summary>
    public const string BackupProblemAnnotation = "trireme.dev/backup-problem";
}
