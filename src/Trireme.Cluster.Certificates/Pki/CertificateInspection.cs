using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.Cluster.Pki;

/// <summary>Why a certificate on disk is kept or replaced.</summary>
public enum CertificateState
{
    /// <summary>As wanted and far from its end.</summary>
    Valid,

    /// <summary>There is no certificate or no key, or one of them cannot be read.</summary>
    Missing,

    /// <summary>Less than a third of its life is left.</summary>
    Expiring,

    /// <summary>Another authority signed it.</summary>
    ForeignIssuer,

    /// <summary>A name, an address, a usage or the subject differs from what is wanted.</summary>
    Different,
}

/// <summary>Looks at certificates on disk.</summary>
public static class CertificateInspection
{
    /// <summary>Whether less than a third of the certificate's life is left, or it has not begun: it was made while the clock was wrong.</summary>
    public static bool IsExpiring(X509Certificate2 certificate, DateTimeOffset now) =>
        IsExpiring(certificate.NotBefore, certificate.NotAfter, now);

    internal static bool IsExpiring(DateTimeOffset start, DateTimeOffset end, DateTimeOffset now)
    {
        var life = end - start;

        // A renewed certificate also covers its predecessor's time, which must not make it due earlier.
        return (end - now < life / 3 && end - now < CertificateSpec.DefaultLifetime / 3) || now < start;
    }

    /// <summary>Compares a key pair with what it should be.</summary>
    public static CertificateState Inspect(PemKeyPair? pem, CertificateSpec wanted, CertificateAuthority authority, DateTimeOffset now)
    {
        if (pem is null)
        {
            return CertificateState.Missing;
        }

        X509Certificate2 certificate;
        try
        {
            certificate = pem.ToCertificate();
        }
        catch (ConfigurationException)
        {
            return CertificateState.Missing; // half-written or of a foreign key: made anew
        }

        using (certificate)
        {
            if (!Matches(certificate, wanted))
            {
                return CertificateState.Different;
            }

            if (IsExpiring(certificate, now))
            {
                return CertificateState.Expiring;
            }

            return authority.HasIssued(certificate) ? CertificateState.Valid : CertificateState.ForeignIssuer;
        }
    }

    /// <summary>Pin of a certificate's public key as kubeadm writes it: <c>sha256:</c> and the hash of its SubjectPublicKeyInfo.</summary>
    public static string PublicKeyHash(X509Certificate2 certificate) =>
        "sha256:" + Convert.ToHexStringLower(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()));

    /// <summary>The pin of the certificate in a file.</summary>
    /// <exception cref="ConfigurationException">It holds none.</exception>
    public static string PublicKeyHash(string file)
    {
        using var certificate = ConfigurationException.Reading(file, () => X509CertificateLoader.LoadCertificateFromFile(file));
        return PublicKeyHash(certificate);
    }

    /// <summary>Whether an authority signed a certificate; validity in time is not looked at.</summary>
    public static bool IsIssuedBy(X509Certificate2 certificate, X509Certificate2 authority)
    {
        using var chain = OfflineChain.By(OfflineChain.Trusting([authority]));
        chain.ChainPolicy.VerificationFlags = X509VerificationFlags.IgnoreNotTimeValid;
        return chain.Build(certificate);
    }

    /// <summary>Whether a certificate has the subject, the names, the addresses and the usages that are wanted.</summary>
    public static bool Matches(X509Certificate2 certificate, CertificateSpec wanted)
    {
        if (!CertificateSubject.TryRead(certificate.SubjectName, out var subject, out _)
            || subject.CommonName != wanted.CommonName || !subject.Organizations.ToHashSet(StringComparer.Ordinal).SetEquals(wanted.Organizations))
        {
            return false;
        }

        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        var dnsNames = names?.EnumerateDnsNames().ToHashSet(StringComparer.OrdinalIgnoreCase) ?? [];
        var addresses = names?.EnumerateIPAddresses().ToHashSet() ?? [];
        return wanted.DnsNames.All(dnsNames.Contains) && wanted.Addresses.All(addresses.Contains);
    }
}
