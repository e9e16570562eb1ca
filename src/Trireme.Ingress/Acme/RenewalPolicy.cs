using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api.Routes;
using Trireme.Ingress.Planning;

namespace Trireme.Ingress.Acme;

/// <summary>What to do about one Secret.</summary>
/// <param name="Wanted">The Secret.</param>
/// <param name="Hosts">The names to order now; null for no order.</param>
/// <param name="Problem">What its users should be told; null if all is well.</param>
internal sealed record Renewal(WantedCertificate Wanted, IReadOnlyList<string>? Hosts = null, string? Problem = null)
{
    /// <summary>Whether it waits for a rate limit.</summary>
    public DateTimeOffset? RetryAt { get; init; }
}

/// <summary>Decides when a certificate is ordered. Pure.</summary>
internal static class RenewalPolicy
{
    public static Renewal Decide(WantedCertificate wanted, OrderLog log, Uri server, DateTimeOffset now)
    {
        var certificate = wanted.Current.Tls?.ServerCertificateContext?.TargetCertificate;
        var lifetime = certificate?.NotAfter.ToUniversalTime() - certificate?.NotBefore.ToUniversalTime();
        var remaining = certificate?.NotAfter.ToUniversalTime() - now.UtcDateTime;
        if (wanted.IsForeign)
        {
            var expires = remaining < lifetime / 10 && remaining < TimeSpan.FromDays(14);
            var problem =
                $"it expires on {certificate?.NotAfter.ToUniversalTime():yyyy-MM-dd} and was not ordered by Trireme. "
                + "Replace it, or delete the Secret to have one ordered";
            return new(wanted, Problem: expires ? problem : null);
        }

        var contested = wanted.Contested.Where(host => log.HolderOf(host) != wanted.Name.Namespace).ToList();
        var conflict = contested.Count > 0 ? $"another namespace names the host {contested[0]} too" : null;
        var hosts = wanted.Hosts.Except(contested).ToList();
        var covered = hosts.Intersect(NamesOf(certificate)).ToList();
        var isFromServer =
            wanted.Current.Object?.Metadata.Annotations?.GetValueOrDefault(AcmeSecrets.ServerAnnotation) == $"{server}";
        var isDue = !(isFromServer && remaining > lifetime / 3);
        if (hosts.Count == 0 || !wanted.IsReachable || (!isDue && covered.Count == hosts.Count))
        {
            return new(wanted, Problem: conflict);
        }

        var retryAt = log.NotBefore(hosts);
        var latest = log.Latest(hosts);
        if (retryAt <= now)
        {
            return new(wanted, hosts, latest?.Error ?? conflict);
        }

        // A new name that cannot be validated must not let the others expire.
        var renewsRest =
            isDue && covered.Count > 0 && latest?.State == OrderState.Failed && log.NotBefore(covered) <= now;
        var limit =
            retryAt - now > TimeSpan.FromMinutes(5) ? $"the CA's rate limits allow no order before {retryAt:u}" : null;
        return new(wanted, renewsRest ? covered : null, latest?.Error ?? limit ?? conflict) { RetryAt = retryAt };
    }

    private static List<string> NamesOf(X509Certificate2? certificate)
    {
        try
        {
            return
            [
                .. certificate
                    ?.Extensions.OfType<X509SubjectAlternativeNameExtension>()
                    .SelectMany(names => names.EnumerateDnsNames())
                    ?? [],
            ];
        }
        catch (CryptographicException)
        {
            return []; // Whoever can write the Secret can make it look ordered.
        }
    }
}
