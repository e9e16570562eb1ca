using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Authn;

/// <summary>Users by client certificate: the common name is the user, each organization is a group.</summary>
/// <remarks>
/// A certificate is verified once per connection and again after <see cref="s_verifiedFor"/>, so that a CA that was taken out of the file
/// also ends connections that exist.
/// </remarks>
public sealed class ClientCertificateAuthenticator(CertificateAuthorityFile authorities, TimeProvider time) : IAuthenticator
{
    private static readonly TimeSpan s_verifiedFor = TimeSpan.FromMinutes(5);

    private readonly ConditionalWeakTable<X509Certificate2, Verified> _verified = [];

    public ValueTask<AuthenticationResult> AuthenticateAsync(HttpContext http, CancellationToken cancellationToken)
    {
        if (http.Connection.ClientCertificate is not { } certificate)
        {
            return ValueTask.FromResult(AuthenticationResult.NoOpinion);
        }

        var now = time.GetUtcNow();
        if (!_verified.TryGetValue(certificate, out var verified) || now >= verified.Until)
        {
            verified = Verify(certificate, now);
            _verified.AddOrUpdate(certificate, verified);
        }

        return ValueTask.FromResult(verified.Result);
    }

    private Verified Verify(X509Certificate2 certificate, DateTimeOffset now)
    {
        var until = now + s_verifiedFor;
        if (!authorities.Verify(certificate, null, KeyPurpose.ClientAuth, out var why))
        {
            return new Verified(AuthenticationResult.Failed($"x509: certificate {certificate.Subject} is not valid: {why}"), until);
        }

        var expires = new DateTimeOffset(certificate.NotAfter.ToUniversalTime());
        return new Verified(UserOf(certificate), expires < until ? expires : until);
    }

    private static AuthenticationResult UserOf(X509Certificate2 certificate)
    {
        if (!CertificateSubject.TryRead(certificate, out var subject, out var problem))
        {
            return AuthenticationResult.Failed($"x509: {problem}");
        }

        var extra = new Dictionary<string, IReadOnlyList<string>>(StringComparer.Ordinal)
        {
            [UserInfo.CredentialId] = ["X509SHA256=" + certificate.GetCertHashString(HashAlgorithmName.SHA256).ToLowerInvariant()],
        };
        return AuthenticationResult.Success(new UserInfo(subject.CommonName, "", [.. subject.Organizations, UserInfo.AllAuthenticated], extra));
    }

    private sealed record Verified(AuthenticationResult Result, DateTimeOffset Until);
}
