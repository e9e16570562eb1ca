using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Pki;

/// <summary>
/// The certificates and keys of one machine, in the layout that kubeadm users know (<c>pki/ca.crt</c>, <c>pki/etcd/peer.crt</c>, ...).
/// What exists and is valid is kept; what is missing, expiring, of another authority or no longer what is wanted is made anew.
/// </summary>
public sealed class PkiDirectory(string root, TimeProvider time, ILogger logger)
{
    public const string ClusterCa = "ca";
    public const string EtcdCa = "etcd/ca";
    public const string FrontProxyCa = "front-proxy-ca";

    /// <summary>The cluster's authority once more, signed by the one before it; API servers show it with their certificate. There once an authority was replaced.</summary>
    public const string ClusterLink = "ca-link.crt";

    private static readonly Lock s_issuing = new();

    /// <summary>Common names of the authorities.</summary>
    public static IReadOnlyDictionary<string, string> Authorities { get; } =
        new Dictionary<string, string> { [ClusterCa] = "kubernetes", [EtcdCa] = "etcd-ca", [FrontProxyCa] = "front-proxy-ca" };

    /// <summary>Root key of the encrypted store; also on every server, once one has made it (see <see cref="EncryptionKeyFile"/>).</summary>
    public const string EncryptionKey = "encryption.key";

    /// <summary>Key by which this node keeps the Secrets and tokens of its pods; its kubelet makes it, and no other machine has it.</summary>
    public const string PodSecretsKey = "pod-secrets.key";

    /// <summary>By which a server's ingress keeps what it serves on the disk. It makes it, and no other machine has it.</summary>
    public const string IngressSecretsKey = "ingress-secrets.key";

    /// <summary>The directory, <c>DATA/pki</c>.</summary>
    public string Root { get; } = root;

    /// <summary>Files that are the same on every server and are handed to a joining one.</summary>
    public static IReadOnlyList<string> SharedFiles { get; } =
    [
        "ca.crt", "ca.key", "etcd/ca.crt", "etcd/ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "sa.key", "sa.pub",
    ];

    /// <summary>Those of them that a machine gets when it joins.</summary>
    public static IReadOnlyList<string> SharedWith(MachineRole role) => role == MachineRole.Witness ? ["ca.crt", "etcd/ca.crt", "etcd/ca.key"] : SharedFiles;

    /// <summary>Path of a file: a name of the layout and its ending.</summary>
    public string PathOf(string name) => Path.Combine(Root, name);

    /// <summary>Makes the three authorities and the service-account key where they are missing.</summary>
    /// <remarks>
    /// An authority whose certificate is there without its key (a worker has only <c>ca.crt</c>) is an error here. A key alone is what an earlier run left
    /// that was killed between the two, and is taken up.
    /// </remarks>
    /// <exception cref="ConfigurationException">An authority's key is missing, or a file of it is damaged.</exception>
    public void EnsureAuthorities()
    {
        foreach (var (name, commonName) in Authorities)
        {
            EnsureAuthority(name, commonName);
        }

        if (TokenKeyPair.Ensure(Root))
        {
            logger.LogInformation("Generated the service account key");
        }
    }

    /// <summary>Makes what is missing or worn of <paramref name="certificates"/>, each with its own new key.</summary>
    /// <param name="certificates">What should be there.</param>
    /// <param name="anew">Makes those anew as well that are still good.</param>
    /// <returns>Names of the certificates that were made.</returns>
    public IReadOnlyList<string> EnsureLeaves(IEnumerable<LeafCertificate> certificates, bool anew = false)
    {
        // Between the writes of a key and its certificate, another loop would take the pair for damaged and replace it.
        using var issuing = s_issuing.EnterScope();
        var made = new List<string>();
        foreach (var group in certificates.GroupBy(c => c.Authority))
        {
            using var authority = LoadAuthority(group.Key);
            foreach (var leaf in group)
            {
                var path = PathOf(leaf.Name);
                var present = PemKeyPair.TryLoad(path);
                var state = CertificateInspection.Inspect(present, leaf.Spec, authority, time.GetUtcNow());
                if (state == CertificateState.Valid && leaf.Name == ServerCertificates.EtcdPeer && HasOtherAddress(present!, leaf.Spec))
                {
                    state = CertificateState.Different;
                }

                var link = leaf.Name == ServerCertificates.ApiServer ? LinkOf(authority) : "";
                if (state == CertificateState.Valid && !anew && present!.CertificatePem.Contains(link, StringComparison.Ordinal))
                {
                    continue;
                }

                using var replaced = state == CertificateState.Expiring && !anew ? present!.ToCertificate() : null;
                var issued = authority.Issue(leaf.Spec, replaced);
                (issued with { CertificatePem = issued.CertificatePem + link }).Save(path);
                made.Add(leaf.Name);
                logger.LogInformation("Issued certificate {Name} ({Reason})", leaf.Name, state);
            }
        }

        return made;
    }

    /// <summary>Loads an authority with its key; the caller disposes it.</summary>
    /// <exception cref="ConfigurationException">It is not there, or damaged.</exception>
    public CertificateAuthority LoadAuthority(string name) => Load(
        PathOf(name), PemKeyPair.TryLoad(PathOf(name)) ?? throw new ConfigurationException($"CA certificate {PathOf(name)}.crt or its key is missing"));

    // Peers take a second address for one that the member has just left, and redirect it. Another member may have it by now.
    private static bool HasOtherAddress(PemKeyPair pem, CertificateSpec wanted)
    {
        using var certificate = pem.ToCertificate();
        return certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().SelectMany(names => names.EnumerateIPAddresses()).Except(wanted.Addresses).Any();
    }

    // Clients outside of our hands know the API's authority from the time when they started.
    private string LinkOf(CertificateAuthority authority)
    {
        var path = PathOf(ClusterLink);
        if (!File.Exists(path))
        {
            return "";
        }

        var pem = File.ReadAllText(path);
        return CertificateInspection.PublicKeyHash(PemCertificates.Read(path, pem)[0]) == CertificateInspection.PublicKeyHash(authority.Certificate) ? pem : "";
    }

    private void EnsureAuthority(string name, string commonName)
    {
        var path = PathOf(name);
        if (PemKeyPair.TryLoad(path) is { } present)
        {
            Load(path, present).Dispose();
            return;
        }

        if (File.Exists(path + ".crt"))
        {
            throw new ConfigurationException($"The key of CA certificate {path}.crt is missing: restore the key from another server or a backup, or remove both");
        }

        using var authority = File.Exists(path + ".key")
            ? Guard(path, () => CertificateAuthority.Create(commonName, File.ReadAllText(path + ".key"), time))
            : CertificateAuthority.Create(commonName, time);
        authority.Pem.Save(path, durable: true);
        logger.LogInformation("Generated CA {Name}", name);
    }

    private CertificateAuthority Load(string path, PemKeyPair pem) => Guard(path, () => CertificateAuthority.Load(pem, time));

    private static CertificateAuthority Guard(string path, Func<CertificateAuthority> load)
    {
        try
        {
            return load();
        }
        catch (CryptographicException e)
        {
            throw new ConfigurationException(
                $"CA file {path}.crt or {path}.key is damaged ({e.Message.TrimEnd('.')}): restore both from another server or a backup, or remove both if the cluster has never run", e);
        }
    }
}

/// <summary>A leaf certificate: its place in the layout, who signs it and what it holds.</summary>
/// <param name="Name">Path below <c>pki/</c> without ending.</param>
/// <param name="Authority">One of the authorities of <see cref="PkiDirectory"/>.</param>
/// <param name="Spec">What it holds.</param>
public sealed record LeafCertificate(string Name, string Authority, CertificateSpec Spec);
