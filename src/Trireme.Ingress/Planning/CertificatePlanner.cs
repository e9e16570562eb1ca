using System.Net;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>A TLS entry of an Ingress, or a listener of a Gateway, with the Secret that it names.</summary>
internal sealed record CertificateUse(IKubernetesObject User, Front Front, NamespacedName Secret, List<string> Hosts);

/// <summary>A Secret that automatic HTTPS looks after.</summary>
/// <param name="Name">Of the Secret.</param>
/// <param name="User">The oldest object that names it, which gets the events.</param>
/// <param name="Hosts">Those of all its users, sorted.</param>
/// <param name="Current">What it holds now.</param>
internal sealed record WantedCertificate(
    NamespacedName Name,
    IKubernetesObject User,
    IReadOnlyList<string> Hosts,
    TlsSecret.Reading Current
)
{
    public bool UsesDns { get; init; }

    /// <summary>Whether the CA could validate it yet.</summary>
    public bool IsReachable { get; init; }

    /// <summary>Hosts that another namespace names too.</summary>
    public IReadOnlyList<string> Contested { get; init; } = [];

    public bool IsForeign => Current.Object is { } secret && !AcmeSecrets.IsManaged(secret);
}

/// <summary>Decides which Secrets get certificates by ACME, and makes the fronts answer their challenges.</summary>
internal sealed class CertificatePlanner(
    AcmeOptions options,
    ClusterView view,
    HostClaims claims,
    References references,
    Plan plan
)
{
    private const string Annotation = "trireme.dev/acme";
    private const string HttpOnly = "http-01";
    private const string Reason = "CertificateNotOrdered";
    private const int MaxHosts = 100;

    public void Add(List<Gateway> gateways)
    {
        plan.IsComplete &= view.CertManager.Set(true).IsKnown;
        var account = references.SecretOfCluster(new(ClusterView.OwnNamespace, AcmeSecrets.Account));
        plan.AcmeAccount = account.Object;
        var gatewayHosts = gateways
            .SelectMany(gateway => gateway.Spec.Listeners, (gateway, listener) => (listener.Hostname, gateway))
            .ToLookup(entry => entry.Hostname, entry => entry.gateway.Metadata.Namespace!);
        var secrets = plan
            .CertificateUses.GroupBy(use => use.Secret)
            .Where(uses => uses.All(use => IsAllowed(use.User)));
        plan.Certificates.AddRange(secrets.Select(uses => Want([.. uses], gatewayHosts)).OfType<WantedCertificate>());

        if (AcmeChallenges.ThumbprintOf(account.Data?.GetValueOrDefault(AcmeSecrets.AccountKey)) is not { } thumbprint)
        {
            return;
        }

        // A front answers only for its own objects, or it would prove its hosts for the order of another namespace.
        var ordered = plan
            .Certificates.Where(wanted => !wanted.IsForeign && !wanted.UsesDns)
            .Select(wanted => wanted.Name)
            .ToHashSet();
        foreach (var uses in plan.CertificateUses.Where(use => ordered.Contains(use.Secret)).GroupBy(use => use.Front))
        {
            var challenges = new AcmeChallenges(thumbprint, uses.SelectMany(use => use.Hosts));
            uses.Key.Doors.ForEach(door => door.Challenges = challenges);
        }
    }

    private static string? ChoiceOf(IKubernetesObject user) => user.Metadata.Annotations?.GetValueOrDefault(Annotation);

    private static bool IsDomain(string host) =>
        (host is ['*', '.', .. var rest] ? rest : host) is var name
        && NameRules.Dns1123Subdomain(name).Count == 0
        && name.Contains('.', StringComparison.Ordinal)
        && !IPAddress.TryParse(name, out _);

    private bool IsAllowed(IKubernetesObject user)
    {
        var choice = ChoiceOf(user);
        if (choice is not (null or "false" or HttpOnly))
        {
            plan.Warn(user, Reason, $"{Annotation} must be false or {HttpOnly}");
        }

        // Without cert-manager, its annotations are left over from another cluster.
        var isOfCertManager =
            view.CertManager.All.Count > 0 && user.Metadata.Annotations?.Keys.Any(AcmeSecrets.IsOfCertManager) == true;
        return choice is null or HttpOnly && !isOfCertManager;
    }

    private WantedCertificate? Want(List<CertificateUse> uses, ILookup<string, string> gatewayHosts)
    {
        var (name, user) = (uses[0].Secret, uses[0].User);
        var usesDns = options.DnsProvider is not null && uses.TrueForAll(use => ChoiceOf(use.User) != HttpOnly);
        var named = uses.SelectMany(use => use.Hosts).Distinct().Order(StringComparer.Ordinal).ToList();
        var hosts = named.Where(host => IsDomain(host) && (usesDns || host[0] != '*')).Take(MaxHosts).ToList();
        var wanted = new WantedCertificate(name, user, hosts, references.SecretOfCluster(name))
        {
            UsesDns = usesDns,
            IsReachable = usesDns || uses.TrueForAll(use => use.Front.Addresses.Count > 0 && use.Front.IsServed),
            Contested = hosts.FindAll(host => IsContested(host, name.Namespace, gatewayHosts)),
        };
        if (!wanted.IsForeign && named.Except(hosts).FirstOrDefault() is { } omitted)
        {
            plan.Warn(
                user,
                Reason,
                $"Secret {name.Name} gets no certificate for \"{omitted}\": it can have {MaxHosts} domain names, "
                    + "and wildcards only with the setting acmeDNS"
            );
        }

        return hosts.Count > 0 || wanted.IsForeign ? wanted : null;
    }

    // The namespaces with which an Ingress shares its host are no rivals.
    private bool IsContested(string host, string space, ILookup<string, string> gatewayHosts) =>
        claims.NamespaceOf(host) is null
            ? gatewayHosts[host].Any(other => other != space)
            : gatewayHosts[host].Append(space).Any(user => claims.Refusal(user, host) is not null);
}
