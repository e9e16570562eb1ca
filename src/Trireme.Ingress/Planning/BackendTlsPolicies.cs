using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>Applies BackendTLSPolicies to the backends of routes, and reports their status for each Gateway.</summary>
internal sealed class BackendTlsPolicies(ClusterView view, References references, Stock stock)
{
    private const int MaxAncestors = 16;

    private readonly bool _areKnown = view.BackendTlsPolicies.IsKnown;
    private readonly Dictionary<BackendTlsPolicy, Outcome> _outcomes = [];
    private readonly ILookup<(NamespacedName Service, string? Port), BackendTlsPolicy> _byTarget = (
        from policy in References.OldestFirst(view.BackendTlsPolicies.All)
        from target in policy.Spec.TargetRefs
        where target is { Group: null or "", Kind: "Service" }
        select (Key: (new NamespacedName(policy.Metadata.Namespace!, target.Name ?? ""), target.SectionName), policy)
    ).ToLookup(entry => entry.Key, entry => entry.policy);

    /// <summary>The TLS settings of a Service's port. With a problem, the port must not be used at all.</summary>
    public (BackendTls? Tls, Problem? Problem) Find(IKubernetesObject route, NamespacedName service, string port)
    {
        if (!_areKnown)
        {
            return (null, new("BackendNotFound", "BackendTLSPolicies have not been listed yet"));
        }

        var rivals = _byTarget[(service, _byTarget.Contains((service, port)) ? port : null)].ToList();
        foreach (var policy in rivals)
        {
            var outcome = _outcomes.TryGetValue(policy, out var known) ? known : _outcomes[policy] = Compile(policy);
            outcome.Routes.Add(route);
            outcome.Applies |= policy == rivals[0];
        }

        return rivals switch
        {
            [] => default,
            [var first, ..] when _outcomes[first].Tls is { } tls => (tls, null),
            _ => (
                null,
                new("UnsupportedProtocol", $"BackendTLSPolicy \"{NamespacedName.Of(rivals[0])}\" is not valid")
            ),
        };
    }

    public void Report(StatusWriter writer, ILookup<IKubernetesObject, NamespacedName> gateways)
    {
        foreach (var policy in view.BackendTlsPolicies.All)
        {
            var outcome = _outcomes.GetValueOrDefault(policy) ?? new Outcome(null, null, null);
            var refusal = outcome.Applies ? outcome.Refusal : new("Conflicted", "An older policy has the same target");
            List<Verdict> verdicts =
            [
                StatusWriter.Unless("Accepted", refusal, "The policy is accepted"),
                StatusWriter.Unless("ResolvedRefs", outcome.Unresolved, "All references are resolved"),
            ];
            var ancestors = outcome
                .Routes.SelectMany(route => gateways[route])
                .Distinct()
                .OrderBy(gateway => gateway.ToString(), StringComparer.Ordinal)
                .Take(MaxAncestors)
                .Select(gateway => new JsonObject
                {
                    ["group"] = GatewayApi.Group,
                    ["kind"] = Gateway.Resource.Kind,
                    ["namespace"] = gateway.Namespace,
                    ["name"] = gateway.Name,
                });
            writer.WriteEntries(
                policy,
                policy.ReadStatus(),
                "ancestor",
                ancestors.Select(ancestor => (ancestor, verdicts))
            );
        }
    }

    private Outcome Compile(BackendTlsPolicy policy)
    {
        var spec = policy.Spec.Validation;
        var usesSystem = spec.CaCertificateRefs.Count == 0;
        if (
            Uri.CheckHostName(spec.Hostname) != UriHostNameType.Dns
            || (usesSystem && spec.WellKnownCACertificates != "System")
        )
        {
            return new(
                null,
                new(
                    "Invalid",
                    "A hostname is required, and either caCertificateRefs or wellKnownCACertificates: System"
                ),
                null
            );
        }

        var bundles = spec.CaCertificateRefs.ConvertAll(reference => references.CaBundle(policy, reference));
        if (bundles.Find(bundle => bundle.Problem is not null).Problem is { } problem)
        {
            var hasNone = bundles.TrueForAll(bundle => bundle.Problem is not null);
            return new(null, hasNone ? problem with { Reason = "NoValidCACertificate" } : null, problem);
        }

        var names = spec.SubjectAltNames.Select(name => name.Type == "URI" ? name.Uri : name.Hostname);
        var tls = new BackendTls(spec.Hostname)
        {
            Names = string.Join(' ', names.DefaultIfEmpty(spec.Hostname)),
            Authorities = usesSystem
                ? null
                : stock.Authorities[string.Join('\n', bundles.Select(bundle => bundle.Pem))],
        };
        return new(tls, null, null);
    }

    private sealed record Outcome(BackendTls? Tls, Problem? Refusal, Problem? Unresolved)
    {
        public HashSet<IKubernetesObject> Routes { get; } = [];

        public bool Applies { get; set; }
    }
}
