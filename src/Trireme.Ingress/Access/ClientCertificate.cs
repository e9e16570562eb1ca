using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Primitives;

namespace Trireme.Ingress.Access;

/// <summary>What a client presented on a connection whose handshake asked for a certificate.</summary>
internal sealed class ClientCertificate(TimeProvider time)
{
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    private static readonly TimeSpan s_recheck = TimeSpan.FromMinutes(1);

    private string _intermediates = "";
    private volatile Result? _last;

    /// <summary>Null if the client sent none.</summary>
    public string? Pem { get; private set; }

    public string Subject { get; private set; } = "";

    public string Issuer { get; private set; } = "";

    /// <summary>Options for a handshake that records any certificate here, to be verified with each request.</summary>
    public SslServerAuthenticationOptions Request(SslServerAuthenticationOptions tls) =>
        new()
        {
            ServerCertificateContext = tls.ServerCertificateContext,
            EnabledSslProtocols = tls.EnabledSslProtocols,
            ApplicationProtocols = tls.ApplicationProtocols,
            ClientCertificateRequired = true,
            AllowTlsResume = false, // a resumed session lacks the intermediates
            CertificateChainPolicy = OfflineChain.TrustingNone(),
            RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                certificate is not X509Certificate2 leaf || TryRecord(leaf, chain),
        };

    public bool IsTrustedBy(ClientCertificatePolicy policy)
    {
        var last = _last;
        if (last is null || last.Policy != policy || time.GetElapsedTime(last.At) > s_recheck)
        {
            _last = last = new Result(policy, Pem is not null && Verify(policy), time.GetTimestamp());
        }

        return last.IsTrusted;
    }

    // RFC 2253, which nginx sends and backends parse. The format of .NET has other separators and quoting.
    private static string Format(X500DistinguishedName name) =>
        string.Join(',', name.EnumerateRelativeDistinguishedNames().Select(Format));

    private static string Format(X500RelativeDistinguishedName part)
    {
        List<string> attributes = [];
        var set = new AsnReader(part.RawData, AsnEncodingRules.BER).ReadSetOf();
        while (set.HasData)
        {
            var attribute = set.ReadSequence();
            var type = attribute.ReadObjectIdentifier() switch
            {
                "2.5.4.5" => "serialNumber",
                "2.5.4.8" => "ST",
                "2.5.4.42" => "GN",
                "1.2.840.113549.1.9.1" => "emailAddress",
                "0.9.2342.19200300.100.1.1" => "UID",
                var other => new Oid(other).FriendlyName ?? other,
            };
            var tag = (UniversalTagNumber)attribute.PeekTag().TagValue;
            var value =
                tag == UniversalTagNumber.BMPString
                    ? Encoding.UTF8.GetBytes(attribute.ReadCharacterString(tag))
                    : attribute.PeekContentBytes().ToArray();
            attributes.Insert(
                0,
                $"{type}={string.Concat(value.Select((b, i) => Escape(b, i == 0 || i == value.Length - 1)))}"
            );
        }

        return string.Join('+', attributes);
    }

    private static string Escape(byte code, bool isAtEdge) =>
        (char)code switch
        {
            < ' ' or > '~' => $"\\{code:X2}",
            ',' or '+' or '"' or '\\' or '<' or '>' or ';' => $"\\{(char)code}",
            ' ' or '#' when isAtEdge => $"\\{(char)code}",
            var plain => $"{plain}",
        };

    private bool TryRecord(X509Certificate2 leaf, X509Chain? chain)
    {
        try
        {
            (Subject, Issuer) = (Format(leaf.SubjectName), Format(leaf.IssuerName));
            _intermediates = chain?.ChainPolicy.ExtraStore.ExportCertificatePems() ?? "";
            Pem = leaf.ExportCertificatePem() + "\n";
            return true;
        }
        catch (Exception e) when (e is CryptographicException or AsnContentException)
        {
            return false;
        }
    }

    private bool Verify(ClientCertificatePolicy policy)
    {
        using var leaf = X509Certificate2.CreateFromPem(Pem);
        using var chain = OfflineChain.By(OfflineChain.Trusting(policy.Authorities));
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(ClientAuthentication));
        chain.ChainPolicy.ExtraStore.ImportFromPem(_intermediates);
        try
        {
            return chain.Build(leaf) && chain.ChainElements.Count - 2 <= policy.MaxIntermediates;
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    private sealed record Result(ClientCertificatePolicy Policy, bool IsTrusted, long At);
}
