using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Primitives;

namespace Trireme.Api.Validation;

/// <summary>ClusterTrustBundles (KEP-3257): authorities in PEM, under a name that says whose they are.</summary>
internal static class TrustBundleValidation
{
    private const int MaxBytes = 1024 * 1024;

    public static void Validate(Place root)
    {
        var (name, signer, bundle) = (root["metadata"]["name"], root["spec"]["signerName"], root["spec"]["trustBundle"]);
        var prefix = signer.IsEmpty ? "" : signer.Text.Replace('/', ':') + ":";
        _ = name.IsEmpty
            || (name.InvalidIf(signer.IsEmpty && name.Text.Contains(':', StringComparison.Ordinal), "ClusterTrustBundle without signer name must not have \":\" in its name")
                && name.InvalidIf(!name.Text.StartsWith(prefix, StringComparison.Ordinal), $"ClusterTrustBundle for signerName {signer.Text} must be named with prefix {prefix}")
                && name.Check(text => NameRules.Dns1123Subdomain(text[prefix.Length..])));
        if (!signer.IsEmpty)
        {
            AccessValidation.SignerName(signer);
        }

        if (bundle.MaxBytes(MaxBytes))
        {
            Faults(bundle.Text).ForEach(fault => bundle.With("<value omitted>").InvalidIf(true, fault));
        }
    }

    /// <summary>Checks a volume source, and returns the path of its file.</summary>
    public static Place Projection(Place source)
    {
        var (name, signer, labels) = (source["name"], source["signerName"], source["labelSelector"]);
        source.RequiredIf(!name.IsSet && !signer.IsSet, "either name or signerName must be specified");
        source.InvalidIf(name.IsSet && signer.IsSet, "only one of name and signerName may be used");
        if (signer.IsSet)
        {
            AccessValidation.SignerName(signer);
            labels.LabelSelector();
        }
        else if (name.IsSet && name.Require("must be a valid object name"))
        {
            name.Check(text => NameRules.Dns1123Subdomain(text[(text.LastIndexOf(':') + 1)..]));
            labels.InvalidIf(labels.IsSet, "labelSelector must be unset if name is specified");
        }

        return source["path"];
    }

    private static List<string> Faults(string text)
    {
        var (faults, anchors) = (new List<string>(), new List<string>());
        var blocks = text.Split("-----BEGIN ")[1..];
        foreach (var (index, block) in blocks.Index().Select(b => (b.Index, "-----BEGIN " + b.Item)))
        {
            // Readers differ in what they pass over, so what begins as a block must be one.
            var isBlock = PemEncoding.TryFind(block, out var found);
            var der = isBlock ? Base64Text.Decode(block[found.Base64Data]) : [];
            var fault = !isBlock ? block.Contains(':', StringComparison.Ordinal) ? "has PEM block headers" : "does not parse as X.509"
                : block[found.Label] != "CERTIFICATE" ? $"has bad block type: {block[found.Label]}"
                : CertificateFault(der);
            faults.AddRange(fault is null ? [] : [$"entry {index} {fault}"]);
            anchors.Add(Convert.ToBase64String(der));
        }

        return faults.Count > 0 ? faults
            : anchors.Count == 0 ? ["at least one trust anchor must be provided"]
            : [.. anchors.Index().GroupBy(a => a.Item, a => a.Index).Where(same => same.Count() > 1).Select(same => $"duplicate trust anchor (indices [{string.Join(' ', same)}])")];
    }

    private static string? CertificateFault(byte[] der)
    {
        try
        {
            using var certificate = X509CertificateLoader.LoadCertificate(der);
            return certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(e => e.CertificateAuthority) ? null : "does not have the CA bit set";
        }
        catch (CryptographicException)
        {
            return "does not parse as X.509";
        }
    }
}
