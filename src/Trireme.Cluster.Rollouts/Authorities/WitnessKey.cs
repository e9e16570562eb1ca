using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Encryption;

namespace Trireme.Cluster.Authorities;

/// <summary>Brings the private key of a new etcd CA to a witness, which cannot read Secrets.</summary>
/// <remarks>The witness adds a public key to its report, and a server stores the CA's key encrypted for it.</remarks>
internal sealed class WitnessKey(string witness, IRevisionedStore etcd) : IDisposable
{
    private const string KeyPrefix = "trireme/authorities/keys/";

    private readonly ECDiffieHellman _own = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);

    /// <summary>Gives witnesses the plan, and the key if they ask. Returns those that have not applied the plan.</summary>
    public static async Task<IReadOnlyList<string>> DeliverAsync(
        IRevisionedStore etcd,
        AuthorityPlan plan,
        IEnumerable<string> witnesses,
        PkiDirectory pki,
        CancellationToken cancellationToken
    )
    {
        // Also without witnesses, or one that joins later could find the plan of an earlier rotation.
        await RolloutTopic.Rotation.TellWitnessesAsync(etcd, AuthorityRecord.ToJson(plan), cancellationToken);
        List<string> awaited = [];
        foreach (var name in witnesses)
        {
            var (revision, recipient) = await ReadReportAsync(etcd, name, cancellationToken);
            if (revision == RotationProgress.ReportOf(plan))
            {
                await etcd.CommitAsync(new Transaction([], [Operation.Delete(KeyPrefix + name)]), cancellationToken);
                continue;
            }

            awaited.Add(name);
            using var authority = pki.LoadAuthority(PkiDirectory.EtcdCa);
            var header = $"{CertificateInspection.PublicKeyHash(authority.Certificate)} {recipient} ";
            var stored = await etcd.ReadNoteAsync(KeyPrefix + name, cancellationToken);
            if (recipient is not null && stored?.StartsWith(header, StringComparison.Ordinal) != true)
            {
                var key = Encoding.UTF8.GetBytes(authority.Pem.PrivateKeyPem);
                var encrypted = Convert.ToBase64String(SealedKey.Seal(key, Base64Text.Decode(recipient)));
                await etcd.WriteNoteAsync(KeyPrefix + name, header + encrypted, cancellationToken);
            }
        }

        return awaited;
    }

    /// <summary>The revision that a witness has applied, and the public key with which it asks for a CA's key.</summary>
    public static async Task<(string Revision, string? Recipient)> ReadReportAsync(
        IRevisionedStore etcd,
        string witness,
        CancellationToken cancellationToken
    )
    {
        var words = (await RolloutTopic.Rotation.ReadWitnessAsync(etcd, witness, cancellationToken) ?? "0").Split(' ');
        return (words[0], words.ElementAtOrDefault(1));
    }

    /// <summary>The private key of a CA, as PEM text.</summary>
    /// <exception cref="ConfigurationException">It has been requested, and has not arrived yet.</exception>
    public async Task<string> GetAsync(string id, CancellationToken cancellationToken)
    {
        var own = Convert.ToBase64String(_own.ExportSubjectPublicKeyInfo());
        var stored = await etcd.ReadNoteAsync(KeyPrefix + witness, cancellationToken);
        if (stored?.Split(' ') is [var authority, var recipient, var encrypted] && authority == id && recipient == own)
        {
            try
            {
                return Encoding.UTF8.GetString(SealedKey.Open(Base64Text.Decode(encrypted), _own));
            }
            catch (Exception error) when (error is CryptographicException or FormatException)
            {
                throw new ConfigurationException($"Cannot decrypt the key of CA {id}", error);
            }
        }

        var (revision, _) = await ReadReportAsync(etcd, witness, cancellationToken);
        var reportKey = RolloutTopic.Rotation.WitnessReports + witness;
        await etcd.WriteNoteAsync(reportKey, $"{revision} {own}", cancellationToken);
        throw new ConfigurationException($"No server has uploaded the key of CA {id} yet");
    }

    public void Dispose() => _own.Dispose();
}
