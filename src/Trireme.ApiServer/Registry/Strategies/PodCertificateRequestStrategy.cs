using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Validation;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Checks a request's key and the issued chain, so that signers and kubelets can rely on both.</summary>
internal sealed class PodCertificateRequestStrategy(TimeProvider time) : ResourceStrategy
{
    private const string Chain = "certificateChain";
    private const int MaxChainBytes = 100 * 1024;
    private static readonly TimeSpan s_refreshMargin = TimeSpan.FromMinutes(10);

    public override void Validate(WriteRequest request, ApiDocument obj, ApiDocument? old, List<FieldError> errors)
    {
        if (errors.Count > 0)
        {
            return;
        }

        var typed = ModelJson.Read<PodCertificateRequest>(obj.ToUtf8());
        if (old is null)
        {
            var lacksStub = request.Info.Version == "v1" && typed.Spec!.StubPKCS10Request is not { Length: > 0 };
            var error = lacksStub
                ? FieldError.Required(FieldPath.Of("spec").Child("stubPKCS10Request"))
                : RequestedKey.Validate(typed.Spec!);
            errors.AddRange(error is null ? [] : [error]);
        }
        else if (typed.Status is { Conditions: [{ Type: "Issued" }] } status && old.Status?["conditions"] is null)
        {
            errors.AddRange(ValidateChain(typed.Spec!, status));
        }
    }

    private List<FieldError> ValidateChain(PodCertificateRequestSpec spec, PodCertificateRequestStatus status)
    {
        var pem = status.CertificateChain ?? "";
        if (pem.Length > MaxChainBytes)
        {
            return [FieldError.TooLong(FieldPath.Of("status").Child(Chain), MaxChainBytes)];
        }

        var chain = new X509Certificate2Collection();
        try
        {
            chain.ImportFromPem(pem);
            if (chain.Count != pem.AsSpan().Count("-----BEGIN "))
            {
                return [Invalid(Chain, "issued certificate chain must consist entirely of CERTIFICATE PEM blocks")];
            }

            return chain.Count == 0
                ? [Invalid(Chain, "issued certificate chain must contain at least one certificate")]
                : ValidateLeaf(chain[0], spec, status);
        }
        catch (CryptographicException)
        {
            return [Invalid(Chain, "certificate does not parse as valid X.509")];
        }
        finally
        {
            chain.ToList().ForEach(certificate => certificate.Dispose());
        }
    }

    private List<FieldError> ValidateLeaf(
        X509Certificate2 leaf,
        PodCertificateRequestSpec spec,
        PodCertificateRequestStatus status
    )
    {
        var errors = new List<FieldError>();
        var (start, end) = (new DateTimeOffset(leaf.NotBefore), new DateTimeOffset(leaf.NotAfter));
        var names = leaf
            .Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(e => e.EnumerateDnsNames());
        var hasRequestedKey = leaf
            .PublicKey.ExportSubjectPublicKeyInfo()
            .SequenceEqual(RequestedKey.Of(spec).ExportSubjectPublicKeyInfo());
        Require(hasRequestedKey, Chain, "leaf certificate was not issued to the requested public key");
        Require(
            !names.Any(name => name.Split('.').Contains("")),
            Chain,
            "leaf certificate's DNSName should not have an empty label"
        );
        Require(end - start >= TimeSpan.FromHours(1), Chain, "leaf certificate lifetime must be >= 1 hour");
        Require(
            (end - start).TotalSeconds <= spec.MaxExpirationSeconds,
            Chain,
            $"leaf certificate lifetime must be <= spec.maxExpirationSeconds ({spec.MaxExpirationSeconds})"
        );
        Require(
            status.NotBefore == start,
            "notBefore",
            "must be set to the NotBefore time encoded in the leaf certificate"
        );
        Require(
            (start - time.GetUtcNow()).Duration() < TimeSpan.FromMinutes(5),
            "notBefore",
            "must be set to within 5 minutes of kube-apiserver's current time"
        );
        Require(status.NotAfter == end, "notAfter", "must be set to the NotAfter time encoded in the leaf certificate");
        Require(
            status.BeginRefreshAt - start >= s_refreshMargin,
            "beginRefreshAt",
            "must be at least 10 minutes after status.notBefore"
        );
        Require(
            end - status.BeginRefreshAt >= s_refreshMargin,
            "beginRefreshAt",
            "must be at least 10 minutes before status.notAfter"
        );
        return errors;

        void Require(bool holds, string field, string detail) => errors.AddRange(holds ? [] : [Invalid(field, detail)]);
    }

    private static FieldError Invalid(string field, string detail) =>
        FieldError.InvalidWhole(FieldPath.Of("status").Child(field), detail);
}
