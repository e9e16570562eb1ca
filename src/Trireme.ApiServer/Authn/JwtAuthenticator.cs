using Microsoft.IdentityModel.JsonWebTokens;
using Trireme.ApiServer.Settings;

namespace Trireme.ApiServer.Authn;

/// <summary>Hands a token to the configured issuer that it names.</summary>
internal sealed class JwtAuthenticator(SettingsFile<AuthenticationConfiguration> file) : ITokenAuthenticator
{
    public async ValueTask<AuthenticationResult> AuthenticateAsync(string token, IReadOnlyList<string> audiences, CancellationToken cancellationToken) =>
        file.Current is { } configured && Unverified(token) is { } jwt && configured.Issuers.TryGetValue(jwt.Issuer, out var issuer)
            ? await issuer.AuthenticateAsync(jwt, cancellationToken)
            : AuthenticationResult.NoOpinion;

    /// <summary>What a token says of itself; null if it is no signed JWT.</summary>
    public static JsonWebToken? Unverified(string token)
    {
        try
        {
            return token.AsSpan().Count('.') == 2 ? new JsonWebToken(token) : null;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    // Clocks differ a little; a token that was issued this instant elsewhere must be good here.
    public static bool IsAlive(DateTime? notBefore, DateTime? expires, DateTime now) => now < expires && !(notBefore > now.AddMinutes(1));
}
