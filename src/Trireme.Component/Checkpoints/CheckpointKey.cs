using System.Security.Cryptography;
using System.Text;

namespace Trireme.Component.Checkpoints;

/// <summary>Encrypts the checkpoints of Secrets and tokens (AES-256-GCM), each bound to its name. Why they are on a disk: docs/decisions/secrets-on-nodes.md.</summary>
public sealed class CheckpointKey(ReadOnlySpan<byte> secret)
{
    private const int KeyBytes = 32;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;

    private readonly byte[] _key = HKDF.DeriveKey(HashAlgorithmName.SHA256, secret.ToArray(), KeyBytes, info: "trireme checkpoints"u8.ToArray());

    /// <summary>The key of a file of at least 32 random bytes, which is made when it is missing. A link must lead somewhere: what it points to is its owner's to fill.</summary>
    /// <exception cref="IOException">It cannot be read or made, or is too short.</exception>
    public static CheckpointKey Of(string path)
    {
        if (new FileInfo(path) is { Exists: false, LinkTarget: null })
        {
            new CheckpointStore(Path.GetDirectoryName(path)!).Save(Path.GetFileName(path), RandomNumberGenerator.GetBytes(KeyBytes));
        }

        return File.ReadAllBytes(path) is { Length: >= KeyBytes } bytes ? new CheckpointKey(bytes) : throw new IOException($"{path} has fewer than {KeyBytes} bytes");
    }

    /// <summary>Nonce, tag and cipher text.</summary>
    public byte[] Seal(string name, ReadOnlySpan<byte> content)
    {
        var stored = new byte[NonceBytes + TagBytes + content.Length];
        RandomNumberGenerator.Fill(stored.AsSpan(0, NonceBytes));
        using var aes = new AesGcm(_key, TagBytes);
        aes.Encrypt(stored.AsSpan(0, NonceBytes), content, stored.AsSpan(NonceBytes + TagBytes), stored.AsSpan(NonceBytes, TagBytes), Encoding.UTF8.GetBytes(name));
        return stored;
    }

    /// <summary>What was sealed under this name; null when it was by another key, under another name, or is damaged.</summary>
    public byte[]? Open(string name, ReadOnlySpan<byte> stored)
    {
        if (stored.Length < NonceBytes + TagBytes)
        {
            return null;
        }

        var content = new byte[stored.Length - NonceBytes - TagBytes];
        using var aes = new AesGcm(_key, TagBytes);
        try
        {
            aes.Decrypt(stored[..NonceBytes], stored[(NonceBytes + TagBytes)..], stored.Slice(NonceBytes, TagBytes), content, Encoding.UTF8.GetBytes(name));
            return content;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }
}
