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

    private static readonly TimeSpan s_expiredVerifiedFor = TimeSpan.FromSeconds(10);

    private readonly ConditionalWeakTable<X509Certificate2, Verified> _verified = [];

    /// <summary>When a node was turned off with the whole cluster, while that is starting again; otherwise null.</summary>
    /// <remarks>Its certificate counts if it was valid then, so that the node can renew it.</remarks>
    public Func<string, DateTimeOffset?> NodeOffSince { get; init; } = _ => null;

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
            return ExpiredWhileOff(certificate)
                ? new Verified(UserOf(certificate), now + s_expiredVerifiedFor)
                : new Verified(AuthenticationResult.Failed($"x509: certificate {certificate.Subject} is not valid: {why}"), until);
        }

        var expires = new DateTimeOffset(certificate.NotAfter.ToUniversalTime());
        return new Verified(UserOf(certificate), expires < until ? expires : until);
    }

    private bool ExpiredWhileOff(X509Certificate2 certificate) =>
        CertificateSubject.TryRead(certificate, out var subject, out _)
        && subject.CommonName.Split(':', 3) is ["system", "node", var node]
        && subject.Organizations.SequenceEqual([Api.WellKnownUsers.Nodes])
        && NodeOffSince(node) is { } since
        && authorities.Verify(certificate, null, KeyPurpose.ClientAuth, out _, since);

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
