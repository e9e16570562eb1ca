using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Component.Certificates;

namespace Trireme.Kubelet.Volumes.Certificates;

/// <summary>A new private key in PKCS#8 PEM, and the empty PKCS#10 request that proves its possession.</summary>
internal sealed record PodKey(string Pem, byte[] Request)
{
    /// <exception cref="CryptographicException">The key type is not supported.</exception>
    public static PodKey Generate(string? keyType) =>
        keyType switch
        {
            "RSA3072" => Rsa(3072),
            "RSA4096" => Rsa(4096),
            "ECDSAP256" => Ecdsa(ECCurve.NamedCurves.nistP256),
            "ECDSAP384" => Ecdsa(ECCurve.NamedCurves.nistP384),
            "ECDSAP521" => Ecdsa(ECCurve.NamedCurves.nistP521),
            "ED25519" => Ed25519(),
            _ => throw new CryptographicException($"unknown key type \"{keyType}\""),
        };

    private static PodKey Rsa(int bits)
    {
        using var key = RSA.Create(bits);
        return Create(key.ExportPkcs8PrivateKey(), X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1));
    }

    private static PodKey Ecdsa(ECCurve curve)
    {
        using var key = ECDsa.Create(curve);
        return Create(key.ExportPkcs8PrivateKey(), X509SignatureGenerator.CreateForECDsa(key));
    }

    private static PodKey Ed25519()
    {
        var signer = new Ed25519Signer(RandomNumberGenerator.GetBytes(32));
        return Create(signer.Pkcs8, signer);
    }

    private static PodKey Create(byte[] pkcs8, X509SignatureGenerator signer)
    {
        var request = new CertificateRequest(new X500DistinguishedName(""), signer.PublicKey, HashAlgorithmName.SHA256);
        return new(PemEncoding.WriteString("PRIVATE KEY", pkcs8) + "\n", request.CreateSigningRequest(signer));
    }

    // Ed25519 keys have one size, so their DER encodings are fixed prefixes (RFC 8410).
    private sealed class Ed25519Signer(byte[] seed) : X509SignatureGenerator
    {
        private const string Algorithm = "300506032B6570";

        public byte[] Pkcs8 => [.. Convert.FromHexString($"302E020100{Algorithm}04220420"), .. seed];

        public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) =>
            Convert.FromHexString(Algorithm);

        public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) =>
            OpenSslSignatures.SignEd25519(seed, data);

        protected override PublicKey BuildPublicKey() =>
            PublicKey.CreateFromSubjectPublicKeyInfo(
                [.. Convert.FromHexString($"302A{Algorithm}032100"), .. OpenSslSignatures.Ed25519PublicKey(seed)],
                out _
            );
    }
}
