using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Trireme.Ingress.Scheduling;
using Trireme.Primitives;

namespace Trireme.Ingress.Backends;

/// <summary>How to use TLS to a backend. Only equal settings share connections.</summary>
/// <param name="ServerName">Sent as SNI, unless it is empty.</param>
internal sealed record BackendTls(string ServerName)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Host names and URIs separated by spaces, of which the certificate needs one. Null verifies nothing.
    /// </summary>
    public string? Names { get; init; }

    /// <summary>Null for the system's CAs.</summary>
    public X509Certificate2Collection? Authorities { get; init; }

    public int MaxIntermediates { get; init; } = int.MaxValue;

    public SslStreamCertificateContext? ClientCertificate { get; init; }

    public SslProtocols Protocols { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <exception cref="NotConnectedException">The handshake failed. The stream is closed.</exception>
    public async ValueTask<Stream> HandshakeAsync(
        Stream stream,
        SslApplicationProtocol? protocol,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = ServerName,
            EnabledSslProtocols = Protocols,
            ApplicationProtocols = protocol is { } wanted ? [wanted] : null,
            ClientCertificateContext = ClientCertificate,
            AllowTlsResume = false, // the session cache is shared by all namespaces
            CertificateChainPolicy = OfflineChain.Trusting(Authorities ?? []),
            RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
                Names is null || IsValid(certificate, chain, errors),
        };
        if (Names is not null && Authorities is null)
        {
            options.CertificateChainPolicy.TrustMode = X509ChainTrustMode.System;
        }

        await PollingThreads.LeaveAsync();
        var tls = new BackendTlsStream(stream);
        try
        {
            await tls.AuthenticateAsClientAsync(options, cancellationToken)
                .WaitAsync(s_timeout, time, cancellationToken);
            return tls;
        }
        catch (Exception e)
        {
            await tls.DisposeAsync();
            cancellationToken.ThrowIfCancellationRequested();
            throw new NotConnectedException($"the TLS handshake failed: {e.GetBaseException().Message}");
        }
    }

    private static bool HasName(X509Certificate2 certificate, string name)
    {
        if (Uri.CheckHostName(name) != UriHostNameType.Unknown)
        {
            return certificate.MatchesHostname(name);
        }

        if (certificate.Extensions["2.5.29.17"] is not { } alternativeNames)
        {
            return false;
        }

        // A wildcard (dNSName) or a URI must be listed exactly.
        var tag = new Asn1Tag(TagClass.ContextSpecific, name.StartsWith('*') ? 2 : 6);
        var names = new AsnReader(alternativeNames.RawData, AsnEncodingRules.DER).ReadSequence();
        while (names.HasData)
        {
            if (names.PeekTag() != tag)
            {
                names.ReadEncodedValue();
            }
            else if (names.ReadCharacterString(UniversalTagNumber.IA5String, tag) == name)
            {
                return true;
            }
        }

        return false;
    }

    private bool IsValid(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors) =>
        (errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) == SslPolicyErrors.None
        && chain?.ChainElements.Count - 2 <= MaxIntermediates
        && certificate is X509Certificate2 leaf
        && Names!.Split(' ').Any(name => HasName(leaf, name));
}
