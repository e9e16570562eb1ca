namespace Trireme.Kubelet;

/// <summary>The paths that a kubelet needs to share images with other nodes.</summary>
/// <param name="ContentDirectory">containerd's SHA-256 blobs. The kubelet only reads them.</param>
/// <param name="HostsDirectory">The first directory of containerd's <c>config_path</c>. The kubelet owns it.</param>
/// <param name="CertificateFile">The node's client certificate.</param>
/// <param name="KeyFile">Its key.</param>
/// <param name="CaFile">The CA bundle of the nodes' client and serving certificates.</param>
public sealed record ImageMirrorOptions(
    string ContentDirectory,
    string HostsDirectory,
    string CertificateFile,
    string KeyFile,
    string CaFile
)
{
    /// <summary>Whether containerd uses an HTTP proxy for addresses other than this node's.</summary>
    public bool RuntimeUsesProxy { get; init; }

    /// <summary>How long a registry may leave a pull unanswered before other nodes are asked.</summary>
    public TimeSpan RegistryTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>How long another node has to answer a query.</summary>
    public TimeSpan PeerTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How often a node checks that the copies of its images still exist.</summary>
    public TimeSpan CheckPeriod { get; init; } = TimeSpan.FromSeconds(15);
}
