using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>
/// What opens a cluster's snapshots: 256 bits, for people as eight groups of hexadecimal digits. Every server has it, and whoever has lost all servers needs it from elsewhere.
/// </summary>
/// <remarks>
/// It is derived from the key of the cluster's authority, which all servers have: so it need not be handed to any, clusters of earlier versions have one too, and it
/// reveals nothing of that key (HKDF, RFC 5869).
/// </remarks>
public sealed class RecoveryKey
{
    private const int Length = 32;
    private const int GroupLength = 8;

    // Keys of authorities that were replaced: snapshots from their time open by them.
    private const string FormerFile = "recovery-former.keys";

    private readonly byte[] _key;
    private readonly IReadOnlyList<RecoveryKey> _former;

    private RecoveryKey(byte[] key, IReadOnlyList<RecoveryKey>? former = null)
    {
        _key = key;
        _former = former ?? [];
        Id = Convert.ToHexStringLower(HKDF.DeriveKey(HashAlgorithmName.SHA256, key, 4, info: "trireme recovery key: name"u8.ToArray()));
    }

    /// <summary>Names the key without revealing it: eight hexadecimal digits.</summary>
    public string Id { get; }

    /// <summary>The key of the cluster whose authority is in a directory.</summary>
    /// <exception cref="ConfigurationException">The authority's key is not there (this machine is no server), or damaged.</exception>
    public static RecoveryKey Of(PkiDirectory pki)
    {
        var path = pki.PathOf(PkiDirectory.ClusterCa + ".key");
        if (!File.Exists(path))
        {
            throw new ConfigurationException($"Cannot derive the recovery key because {path} does not exist: run this command on a server, or pass --recovery-key");
        }

        var text = File.ReadAllText(path);
        var secret = ConfigurationException.Reading(path, () => Base64Text.Decode(text[PemEncoding.Find(text).Base64Data]));
        var former = pki.PathOf(FormerFile);
        return new RecoveryKey(
            HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, Length, info: "trireme recovery key"u8.ToArray()),
            File.Exists(former) ? [.. File.ReadLines(former).Select(l => TryParse(l, out var key) ? key : null).OfType<RecoveryKey>()] : []);
    }

    /// <summary>Notes the key on this server, before the authority from which it comes is replaced.</summary>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    public static void Keep(PkiDirectory pki)
    {
        var key = Of(pki);
        if (key._former.All(f => f.Id != key.Id))
        {
            PrivateFile.Write(pki.PathOf(FormerFile), string.Concat(key._former.Prepend(key).Select(k => k + "\n")), durable: true);
        }
    }

    /// <summary>The key for a snapshot: this one, or one from before the authority was replaced, if this server has it.</summary>
    /// <param name="id"><see cref="Id"/> that the snapshot names.</param>
    internal RecoveryKey For(string id) => _former.FirstOrDefault(f => f.Id == id && id != Id) ?? this;

    /// <summary>Reads what <see cref="ToString"/> has written, whatever stands between the groups.</summary>
    public static bool TryParse(string? text, [NotNullWhen(true)] out RecoveryKey? key)
    {
        var digits = string.Concat((text ?? "").Where(c => !char.IsWhiteSpace(c) && c != '-'));
        key = digits.Length == 2 * Length && digits.All(char.IsAsciiHexDigit) ? new RecoveryKey(Convert.FromHexString(digits)) : null;
        return key is not null;
    }

    /// <summary>A key for one snapshot.</summary>
    /// <param name="salt">Random bytes of the snapshot's own.</param>
    /// <param name="header">What stands in the clear before it: changed, it leads to another key.</param>
    internal byte[] Derive(byte[] salt, ReadOnlySpan<byte> header) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _key, Length, salt, [.. "trireme snapshot "u8, .. SHA256.HashData(header)]);

    /// <inheritdoc/>
    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var group in Convert.ToHexStringLower(_key).Chunk(GroupLength))
        {
            text.Append(text.Length > 0 ? "-" : "").Append(group);
        }

        return text.ToString();
    }
}
