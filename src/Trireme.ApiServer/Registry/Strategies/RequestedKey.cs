using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Validation;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>The public key of a PodCertificateRequest, and the proof that the requester holds its private key.</summary>
internal static class RequestedKey
{
    private const int MaxBytes = 10 * 1024;
    private static readonly string[] s_nistCurves = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    /// <exception cref="CryptographicException">The key is malformed.</exception>
    public static PublicKey Of(PodCertificateRequestSpec spec) =>
        spec.StubPKCS10Request is { Length: > 0 } stub
            ? CertificateRequest
                .LoadSigningRequest(
                    stub,
                    HashAlgorithmName.SHA256,
                    CertificateRequestLoadOptions.SkipSignatureValidation
                )
                .PublicKey
            : PublicKey.CreateFromSubjectPublicKeyInfo(spec.PkixPublicKey, out _);

    public static FieldError? Validate(PodCertificateRequestSpec spec)
    {
        var (stub, pkix, proof) = (
            spec.StubPKCS10Request ?? [],
            spec.PkixPublicKey ?? [],
            spec.ProofOfPossession ?? []
        );
        var root = FieldPath.Of("spec");
        if ((stub.Length, pkix.Length, proof.Length) is not ((> 0, 0, 0) or (0, > 0, > 0)))
        {
            return FieldError.InvalidWhole(
                root,
                "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set"
            );
        }

        var hasStub = stub.Length > 0;
        var path = root.Child(hasStub ? "stubPKCS10Request" : "pkixPublicKey");
        if (stub.Length + pkix.Length > MaxBytes)
        {
            return FieldError.TooLong(path, MaxBytes);
        }

        try
        {
            var key = Of(spec);
            if (TypeError(key) is { } unsupported)
            {
                return FieldError.InvalidWhole(path, unsupported);
            }

            if (hasStub)
            {
                return IsSelfSigned(stub, key) ? null : FieldError.InvalidWhole(path, "invalid signature");
            }

            return Verify(key, Encoding.UTF8.GetBytes(spec.PodUID ?? ""), proof)
                ? null
                : FieldError.InvalidWhole(
                    root.Child("proofOfPossession"),
                    "could not verify proof-of-possession signature"
                );
        }
        catch (Exception e) when (e is CryptographicException or AsnContentException or NotSupportedException)
        {
            return FieldError.InvalidWhole(
                path,
                hasStub ? "must be a valid PKCS#10 CSR" : "must be a valid PKIX-serialized public key"
            );
        }
    }

    private static string? TypeError(PublicKey key)
    {
        using var rsa = key.GetRSAPublicKey();
        if (rsa is not null)
        {
            return rsa.KeySize is 3072 or 4096 ? null : "RSA keys must have modulus size 3072 or 4096";
        }

        using var ecdsa = key.GetECDsaPublicKey();
        if (ecdsa is not null)
        {
            var curve = ecdsa.ExportParameters(false).Curve.Oid?.Value ?? "";
            return s_nistCurves.Contains(curve) ? null : "elliptic public keys must use curve P256, P384, or P521";
        }

        return IsEd25519(key) ? null : "unknown public key type; supported types are Ed25519, ECDSA, and RSA";
    }

    private static bool IsSelfSigned(byte[] stub, PublicKey key)
    {
        if (IsEd25519(key))
        {
            var request = new AsnReader(stub, AsnEncodingRules.DER).ReadSequence();
            var signed = request.ReadEncodedValue();
            return request.ReadSequence().ReadObjectIdentifier() == OpenSslSignatures.Ed25519Oid
                && Verify(key, signed.Span, request.ReadBitString(out _));
        }

        try
        {
            _ = CertificateRequest.LoadSigningRequest(stub, HashAlgorithmName.SHA256);
            return true;
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    private static bool Verify(PublicKey key, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        if (IsEd25519(key))
        {
            return OpenSslSignatures.VerifyEd25519(key.ExportSubjectPublicKeyInfo(), data, signature);
        }

        using var ecdsa = key.GetECDsaPublicKey();
        return ecdsa?.VerifyData(data, signature, HashAlgorithmName.SHA256, DSASignatureFormat.Rfc3279DerSequence)
            ?? OpenSslSignatures.VerifyPss(key.ExportSubjectPublicKeyInfo(), data, signature);
    }

    private static bool IsEd25519(PublicKey key) => key.Oid.Value == OpenSslSignatures.Ed25519Oid;
}
