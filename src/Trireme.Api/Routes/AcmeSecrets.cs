using System.Security.Cryptography;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Routes;

/// <summary>The Secrets of automatic HTTPS: the only ones that the ingress may write.</summary>
public static class AcmeSecrets
{
    /// <summary>The Secret in kube-system with the account's key and recent orders.</summary>
    public const string Account = "trireme-acme";

    public const string AccountKey = "account.key";
    public const string CertificateType = "kubernetes.io/tls";

    /// <summary>The digest of <c>tls.crt</c> as it was issued.</summary>
    public const string DigestAnnotation = "trireme.dev/acme-digest";

    /// <summary>The directory URL of the CA that issued it.</summary>
    public const string ServerAnnotation = "trireme.dev/acme-server";

    public static string DigestOf(byte[] certificate) => Convert.ToHexStringLower(SHA256.HashData(certificate));

    /// <summary>Whether Trireme ordered its certificate, and nobody has replaced or adopted that since.</summary>
    public static bool IsManaged(Secret secret) =>
        secret.Type == CertificateType
        && secret.Data?.GetValueOrDefault("tls.crt") is { } certificate
        && secret.Metadata.Annotations?.GetValueOrDefault(DigestAnnotation) == DigestOf(certificate)
        && !secret.Metadata.Annotations.Keys.Any(IsOfCertManager);

    public static bool IsOfCertManager(string annotation) =>
        annotation.StartsWith("cert-manager.io/", StringComparison.Ordinal) || annotation == "kubernetes.io/tls-acme";
}
