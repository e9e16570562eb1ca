using Trireme.Api.Routes;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Acme;

/// <summary>Makes the fronts of a plan answer HTTP-01 challenges.</summary>
/// <remarks>
/// All namespaces share one account, so an answer proves a host for anybody's order. A front therefore answers only for
/// hosts that its own objects may order.
/// </remarks>
internal static class ChallengePlanner
{
    public static void Add(Plan plan, Uri server)
    {
        var accountKey = plan.AcmeAccount?.Data?.GetValueOrDefault(AcmeSecrets.AccountKey);
        if (AcmeChallenges.ThumbprintOf(accountKey) is not { } thumbprint)
        {
            return;
        }

        // The log is large, and matters only where hosts are contested.
        var hasContest = plan.Certificates.Exists(wanted => wanted.Contested.Count + wanted.Rivals.Count > 0);
        var log = OrderLog.Of(server, hasContest ? plan.AcmeAccount : null);

        // Also for those that use DNS-01, because they fall back to HTTP-01.
        var permitted = plan
            .Certificates.Where(wanted => !wanted.IsForeign)
            .SelectMany(wanted => RenewalPolicy.PermittedHosts(wanted, log), (wanted, host) => (wanted.Name, host))
            .ToHashSet();
        foreach (var uses in plan.CertificateUses.GroupBy(use => use.Front))
        {
            var hosts = uses.SelectMany(use => use.Hosts.Where(host => permitted.Contains((use.Secret, host))))
                .ToList();
            var challenges = hosts.Count > 0 ? new AcmeChallenges(thumbprint, hosts) : null;
            uses.Key.Doors.ForEach(door => door.Challenges = challenges);
        }
    }
}
