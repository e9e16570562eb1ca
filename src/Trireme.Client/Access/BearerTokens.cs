using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Authentication.V1;
using Trireme.Primitives;

namespace Trireme.Client.Access;

/// <summary>Asks the API whose a token is: Prometheus and metrics-server show that of their service account.</summary>
/// <remarks>Reviews of unknown tokens are rate-limited, so that strangers cannot flood the API.</remarks>
public sealed class BearerTokens(IApiClient client, TimeProvider time)
{
    private const string Scheme = "Bearer ";
    private const int MaxRemembered = 1024;

    private static readonly TimeSpan s_goodFor = TimeSpan.FromMinutes(2);

    private readonly ConcurrentDictionary<string, (Caller Owner, long At)> _good = new(StringComparer.Ordinal);
    private readonly RateLimiter _strangers = new(5, 20, time);

    /// <summary>Who sent an Authorization header; null for a missing, invalid or rate-limited token.</summary>
    /// <exception cref="ApiException">The API refuses to say.</exception>
    /// <exception cref="ApiUnavailableException">No API server answers.</exception>
    public async Task<Caller?> OwnerAsync(string header, CancellationToken cancellationToken)
    {
        if (
            !header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            || header[Scheme.Length..].Trim() is not { Length: > 0 } token
        )
        {
            return null;
        }

        var key = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)));
        if (
            _good.TryGetValue(key, out var known) ? time.GetElapsedTime(known.At) < s_goodFor : !_strangers.TryAcquire()
        )
        {
            return known.Owner;
        }

        var review = await client.CreateAsync(
            new TokenReview { Spec = new TokenReviewSpec { Token = token } },
            cancellationToken
        );
        if (review.Status is not { Authenticated: true, User: { Username: { } name } user })
        {
            _good.TryRemove(key, out _);
            return null;
        }

        if (_good.Count >= MaxRemembered)
        {
            _good.Clear();
        }

        return (_good[key] = (new Caller(name, user.Groups ?? []), time.GetTimestamp())).Owner;
    }
}
