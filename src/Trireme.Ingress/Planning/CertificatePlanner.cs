using System.Net;
using Trireme.Api.Models;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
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

    /// <summary>Whether all its users have an address and are served there, as HTTP-01 needs.</summary>
    public bool IsServed { get; init; }

    /// <summary>Hosts that another namespace owns, and does not share with this one.</summary>
    public IReadOnlyList<string> Contested { get; init; } = [];

    /// <summary>Hosts that a Gateway of this namespace names and another namespace owns, shared or not.</summary>
    public IReadOnlyList<string> Borrowed { get; init; } = [];

    /// <summary>By host, the other namespaces that have borrowed it, and do not share it with this one.</summary>
    public ILookup<string, string> Rivals { get; init; } = Array.Empty<string>().ToLookup(host => host);

    public bool IsForeign => Current.Object is { } secret && !AcmeSecrets.IsManaged(secret);
}

/// <summary>Decides which Secrets get certificates by ACME.</summary>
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
        var borrowers = gateways
            .SelectMany(HostClaims.HostsOf, (gateway, host) => (Namespace: gateway.Metadata.Namespace!, Host: host))
            .Distinct()
            .Where(use => claims.NamespaceOf(use.Host) != use.Namespace)
            .ToLookup(use => use.Host, use => use.Namespace);
        var secrets = plan
            .CertificateUses.GroupBy(use => use.Secret)
            .Where(uses => uses.All(use => IsAllowed(use.User)));
        plan.Certificates.AddRange(secrets.Select(uses => Want([.. uses], borrowers)).OfType<WantedCertificate>());
    }

    private static string? ChoiceOf(IKubernetesObject user) => user.Metadata.Annotations?.GetValueOrDefault(Annotation);

    private static bool IsDomain(string host) =>
        HostClaims.IsHost(host)
        && host.TrimStart('*', '.') is var name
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

    private WantedCertificate? Want(List<CertificateUse> uses, ILookup<string, string> borrowers)
    {
        var (name, user) = (uses[0].Secret, uses[0].User);
        var usesDns = options.DnsProvider is not null && uses.TrueForAll(use => ChoiceOf(use.User) != HttpOnly);
        var named = uses.SelectMany(use => use.Hosts).Distinct().Order(StringComparer.Ordinal).ToList();
        var usable = named.FindAll(host => IsDomain(host) && (usesDns || host[0] != '*'));
        var wildcards = usable.Where(host => host[0] == '*' && !IsContested(host)).ToHashSet();
        var hosts = usable.OrderBy(IsUnderWildcard).Take(MaxHosts).Order(StringComparer.Ordinal).ToList();
        var isServed = uses.TrueForAll(use => use.Front.Addresses.Count > 0 && use.Front.IsServed);
        var wanted = new WantedCertificate(name, user, hosts, references.SecretOfCluster(name))
        {
            UsesDns = usesDns,
            IsReachable = usesDns || isServed,
            IsServed = isServed,
            Contested = hosts.FindAll(IsContested),
            Borrowed = hosts.FindAll(host => borrowers[host].Contains(name.Namespace)),
            Rivals = hosts
                .SelectMany(host => borrowers[host], (host, other) => (Host: host, Other: other))
                .Where(use => use.Other != name.Namespace && !claims.Shares(use.Other, use.Host, name.Namespace))
                .ToLookup(use => use.Host, use => use.Other),
        };
        if (!wanted.IsForeign && named.Except(hosts).FirstOrDefault(host => !IsUnderWildcard(host)) is { } omitted)
        {
            plan.Warn(
                user,
                Reason,
                $"Secret {name.Name} gets no certificate for \"{omitted}\": it can have {MaxHosts} domain names, "
                    + "and wildcards only with the setting acmeDNS"
            );
        }

        return hosts.Count > 0 || wanted.IsForeign ? wanted : null;

        bool IsContested(string host) => claims.Refusal(name.Namespace, host) is not null;

        // Such a name takes no place in the order.
        bool IsUnderWildcard(string host) => !host.StartsWith('*') && wildcards.Contains(HostClaims.WildcardOf(host));
    }
}
