using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Packaging;

/// <summary>A public key that verifies the signatures of <c>openssl dgst -sha256 -sign</c>.</summary>
public sealed class ReleaseKey
{
    private const string Label = "PUBLIC KEY";

    private readonly PublicKey _key;

    private ReleaseKey(PublicKey key)
    {
        _key = key;
    }

    /// <summary>The SHA-256 of its DER form, in hexadecimal.</summary>
    public string Fingerprint => Convert.ToHexStringLower(SHA256.HashData(_key.ExportSubjectPublicKeyInfo()));

    public string Pem => PemEncoding.WriteString(Label, _key.ExportSubjectPublicKeyInfo()) + "\n";

    /// <summary>Reads a PEM file, or standard input for <c>-</c>.</summary>
    /// <exception cref="PhaseException">It does not hold exactly one supported public key.</exception>
    public static ReleaseKey Read(string path) => Parse(InputFile.Read(path), InputFile.NameOf(path));

    /// <summary>Parses PEM text. Errors name <paramref name="source"/>.</summary>
    /// <exception cref="PhaseException">It does not hold exactly one supported public key.</exception>
    public static ReleaseKey Parse(string text, string source)
    {
        if (!PemEncoding.TryFind(text, out var pem) || text[pem.Label] != Label)
        {
            throw new PhaseException(
                $"{source} is not a PEM public key: export one with 'openssl pkey -in PRIVATE-KEY -pubout'"
            );
        }

        if (PemEncoding.TryFind(text.AsSpan(pem.Location.End.Value), out _))
        {
            throw new PhaseException($"{source} has more than one PEM block: use one file for each public key");
        }

        try
        {
            var key = PublicKey.CreateFromSubjectPublicKeyInfo(Base64Text.Decode(text[pem.Base64Data]), out _);
            using var ecdsa = key.GetECDsaPublicKey();
            using var rsa = key.GetRSAPublicKey();
            return ecdsa?.KeySize >= 256 || rsa?.KeySize >= 2048
                ? new ReleaseKey(key)
                : throw new PhaseException(
                    $"{source} must be an ECDSA key (P-256 or larger) or an RSA key (2048 bits or more)"
                );
        }
        catch (Exception e) when (e is CryptographicException or PlatformNotSupportedException)
        {
            throw new PhaseException($"{source} is not a valid public key: {e.Message}", e);
        }
    }

    internal bool Verifies(byte[] data, byte[] signature)
    {
        using var ecdsa = _key.GetECDsaPublicKey();
        if (ecdsa is not null)
        {
            return ecdsa.VerifyData(data, signature, HashAlgorithmName.SHA256, DSASignatureFormat.Rfc3279DerSequence);
        }

        using var rsa = _key.GetRSAPublicKey()!;
        return rsa.VerifyData(data, signature, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
    }
}
