using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Authorities;

/// <summary>
/// Brings the private keys of new authorities to the other servers: Secret <c>kube-system/trireme-authorities</c>, encrypted by what all servers share and nobody else has
/// (<see cref="PkiDirectory.EncryptionKey"/>).
/// </summary>
internal sealed class AuthorityKeys(IApiClient admin, PkiDirectory pki)
{
    /// <summary>Lays keys in beside those that are there.</summary>
    /// <param name="keys">Private keys as PEM text, by the authority's <see cref="TrustedAuthority.Id"/>.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <exception cref="PhaseException">The servers share no key.</exception>
    public Task AddAsync(IEnumerable<KeyValuePair<string, string>> keys, CancellationToken cancellationToken)
    {
        var shared = Shared().FirstOrDefault() ?? throw new PhaseException(
            $"This cluster was created by an earlier version and has no shared encryption key ({pki.PathOf(PkiDirectory.EncryptionKey)}): run 'trireme secrets-encrypt rotate-keys' first");
        return Manifest.Of(new Secret
        {
            Metadata = new ObjectMeta { Namespace = JoinMaterial.System, Name = JoinMaterial.AuthoritiesName },
            Type = "Opaque",
            Data = keys.ToDictionary(k => FieldOf(k.Key), k => shared.Encrypt(k.Key, Encoding.UTF8.GetBytes(k.Value))),
        }).ApplyAsync(admin, cancellationToken);
    }

    /// <summary>The private key of an authority.</summary>
    /// <exception cref="ConfigurationException">It is not there, or this server lacks what opens it.</exception>
    public async Task<string> GetAsync(string id, CancellationToken cancellationToken)
    {
        var secret = await admin.FindAsync<Secret>(JoinMaterial.System, JoinMaterial.AuthoritiesName, cancellationToken);
        if (secret?.Data?.GetValueOrDefault(FieldOf(id)) is { } encrypted)
        {
            foreach (var shared in Shared())
            {
                try
                {
                    return Encoding.UTF8.GetString(shared.Decrypt(id, encrypted));
                }
                catch (CryptographicException)
                {
                    // Encrypted before the shared key was replaced: an earlier one is further below.
                }
            }
        }

        throw new ConfigurationException($"Secret {JoinMaterial.System}/{JoinMaterial.AuthoritiesName} has no key for CA {id} that this server can decrypt");
    }

    /// <summary>Removes them once every server has its copy, unless they are newer than the plan and so belong to the next rotation.</summary>
    public async Task RemoveAsync(long planVersion, CancellationToken cancellationToken)
    {
        var version = (await admin.FindAsync<Secret>(JoinMaterial.System, JoinMaterial.AuthoritiesName, cancellationToken))?.Metadata.ResourceVersion;
        if (version is not null && long.Parse(version, CultureInfo.InvariantCulture) < planVersion)
        {
            await admin.DeleteAsync<Secret>(JoinMaterial.System, JoinMaterial.AuthoritiesName, new DeleteRequest(PreconditionResourceVersion: version), cancellationToken);
        }
    }

    private IEnumerable<CertificateKey> Shared() => new EncryptionKeyFile(pki.PathOf(PkiDirectory.EncryptionKey)).Read()
        .Select(root => CertificateKey.From(HKDF.DeriveKey(HashAlgorithmName.SHA256, root, CertificateKey.Length, info: "trireme authorities"u8.ToArray())));

    // Keys of a Secret know no colon.
    private static string FieldOf(string id) => id.Replace(':', '-');
}
