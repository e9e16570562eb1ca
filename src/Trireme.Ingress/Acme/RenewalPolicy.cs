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

        var (space, permitted, names) = (wanted.Name.Namespace, PermittedHosts(wanted, log), NamesOf(certificate));
        var conflict = wanted.Hosts.Except(permitted).FirstOrDefault() is { } taken
            ? $"another namespace names the host {taken} too, and had it first"
            : null;
        var hosts = WithoutRedundant(permitted);
        var covered = permitted.FindAll(host => names.Contains(host) || names.Contains(HostClaims.WildcardOf(host)));
        var isFromServer =
            wanted.Current.Object?.Metadata.Annotations?.GetValueOrDefault(AcmeSecrets.ServerAnnotation) == $"{server}";
        var isDue = !(isFromServer && remaining > lifetime / 3);

        // A renewal does not wait for an address: it would expire without a word.
        var awaitsAddress = !wanted.IsReachable && !(isDue && certificate is not null);
        if (awaitsAddress || !IsWorthOrdering(permitted))
        {
            return new(wanted, Problem: conflict);
        }

        var retryAt = log.NotBefore(space, hosts);
        var limit =
            retryAt - now > TimeSpan.FromMinutes(5) ? $"the CA's rate limits allow no order before {retryAt:u}" : null;
        var trouble = log.Latest(hosts)?.Error ?? limit ?? conflict;

        // A name that cannot be validated must not cost the others their certificate. But its failure may pass, so it
        // keeps the certificate that it has until shortly before that expires.
        var kept = remaining > lifetime / 30 ? covered : [];
        for (var rest = permitted; IsWorthOrdering(rest); rest = AfterFailure(rest, covered, kept, log))
        {
            var ordered = WithoutRedundant(rest);
            var notBefore = log.NotBefore(space, ordered);
            if (notBefore <= now)
            {
                return new(wanted, ordered, trouble);
            }

            retryAt = notBefore < retryAt ? notBefore : retryAt;
        }

        return new(wanted, Problem: trouble) { RetryAt = retryAt };

        bool IsWorthOrdering(List<string> some) => isDue ? some.Count > 0 : some.Except(covered).Any();
    }

    /// <summary>The hosts for which a Secret may get a certificate.</summary>
    public static List<string> PermittedHosts(WantedCertificate wanted, OrderLog log)
    {
        return [.. wanted.Hosts.Where(IsPermitted)];

        // Release 0.4.0 did not record the hosts of Gateways, so an Ingress that came later may own one. The Gateway
        // that has its certificate keeps that, and would answer anybody's challenge. So a namespace needs its consent
        // for a first certificate, whatever the owner shares.
        bool IsPermitted(string host) =>
            wanted.Contested.Contains(host)
                ? log.HolderOf(host) == wanted.Name.Namespace
                : !wanted.Rivals[host].Any(rival => rival == log.HolderOf(host))
                    || log.WasIssued(wanted.Name.Namespace, host);
    }

    /// <summary>Fewer hosts that may succeed where these have failed; none if there are none, or no failure.</summary>
    private static List<string> AfterFailure(List<string> hosts, List<string> covered, List<string> kept, OrderLog log)
    {
        var ordered = WithoutRedundant(hosts);
        if (log.Latest(ordered)?.State != OrderState.Failed)
        {
            return [];
        }

        // Wildcards go first, because the other names can then be validated by HTTP-01.
        var refused = log.RefusedOf(ordered);
        var wildcards = (refused.Count > 0 ? refused : ordered).FindAll(host => host.StartsWith('*'));
        var blamed = wildcards.Count > 0 ? wildcards : refused;
        List<List<string>> choices =
        [
            [.. hosts.Except(blamed.Except(kept))],
            [.. hosts.Intersect(covered)],
        ];
        return choices.Find(fewer => fewer.Count > 0 && fewer.Count < hosts.Count) ?? [];
    }

    // Let's Encrypt refuses an order with both a wildcard and a name under it.
    private static List<string> WithoutRedundant(List<string> hosts) =>
        hosts.FindAll(host => host.StartsWith('*') || !hosts.Contains(HostClaims.WildcardOf(host)));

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
