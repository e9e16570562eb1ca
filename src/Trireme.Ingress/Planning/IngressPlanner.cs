using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Makes one front of the Ingresses that share an address.</summary>
/// <remarks>A host belongs to one namespace (<see cref="HostClaims"/>): no other can take a path of it, or show another certificate for it.</remarks>
/// <param name="ingresses">Those of the front, the oldest first.</param>
/// <param name="claims">Of all Ingresses.</param>
/// <param name="references">Follows what they refer to.</param>
/// <param name="stock">What the plan before has left.</param>
/// <param name="plan">That is made.</param>
internal sealed class IngressPlanner(List<IngressObject> ingresses, HostClaims claims, References references, Stock stock, Plan plan)
{
    private const int MaxNamedAnnotations = 8;

    private readonly List<(string Namespace, RouteMatch Match)> _hostless = [];
    private readonly Dictionary<string, IngressObject> _owners = [];
    private readonly Dictionary<string, List<RouteMatch>> _hosts = [];
    private readonly HashSet<IngressObject> _defaults = [];
    private readonly Dictionary<(string Namespace, string Host, PathKind Kind, string Path), int> _places = [];

    private IngressRules Rules => field ??= new(ingresses, claims, references, stock, plan);

    private IngressMatches Matches => field ??= new(ingresses, Rules, references, plan);

    /// <summary>The Ingresses that are ours to serve, the oldest first.</summary>
    public static List<IngressObject> Ours(ClusterView view, References references) => [.. References.OldestFirst(view.Ingresses.All.Where(RouteClassifier.ServedBy(references.Classes)))];

    /// <summary>Adds a front for each class with its own address, and one for all other Ingresses.</summary>
    public static void AddAll(List<IngressObject> ingresses, HostClaims claims, ClusterView view, References references, Stock stock, Plan plan)
    {
        plan.Chores.AddRange(claims.Chores());

        // One that has changed its class loses our address, unless its new controller has been quicker.
        var left = view.Ingresses.All.ExceptBy(ingresses.Select(i => i.Metadata.Uid), i => i.Metadata.Uid)
            .Where(i => stock.Ingresses.GetValueOrDefault(i.Metadata.Uid!) is { Length: > 0 } given && given == AddressesOf(i)).ToList();
        left.ForEach(former => Report(former, [], plan));
        stock.Ingresses = left.ToDictionary(i => i.Metadata.Uid!, AddressesOf);
        var classes = references.Classes.Where(c => c.Spec?.Controller == ClusterDefaults.IngressController).Select(c => c.Metadata).OrderBy(c => c.Name, StringComparer.Ordinal)
            .ToLookup(c => OwnClass(new(c))?.Name);
        foreach (var group in ingresses.GroupBy(i => OwnClass(references.Classifier.ClassOf(i))?.Name))
        {
            var own = OwnClass(references.Classifier.ClassOf(group.First()));
            var front = new Front(null, view, plan, own);
            if (own?.IsAddressValid != false)
            {
                new IngressPlanner([.. group], claims, references, stock, plan).Add(front, [.. classes[group.Key]]);
                continue;
            }

            group.ToList().ForEach(ingress => plan.Warn(ingress, "NoAddress", $"IngressClass {own.Name}: {own.Problems().First().Message}"));
        }

        static IngressClassSettings? OwnClass(IngressClassSettings settings) => settings.HasOwnAddress ? settings : null;
    }

    private void Add(Front front, List<ObjectMeta> classes)
    {
        var trust = new ProxyTrust(classes);
        Door plain = new(front.Name, 80, isTls: false, ofIngress: true) { Trust = trust }, secure = new(front.Name, 443, isTls: true, ofIngress: true) { Trust = trust };
        AddDefaultCertificate(classes, secure);

        // Restricted ones take from the allowance first: if one were left out, its requests would fall to another rule.
        var restricted = ingresses.Where(i => references.ReportIfClosed(i) || references.Classifier.AnnotationsOf(i).Restrictions.Any()).ToHashSet();
        var allowed = ingresses.OrderByDescending(restricted.Contains)
            .Where(i => references.Matches.TryTake(i.Metadata.Namespace!, (i.Spec?.Rules ?? []).Sum(r => r.Http?.Paths?.Count ?? 1))).ToHashSet();
        foreach (var ingress in ingresses)
        {
            AddRules(ingress, allowed.Contains(ingress));
            AddCertificates(ingress, secure, front);
            Report(ingress, front.Addresses.ConvertAll(a => new IngressLoadBalancerIngress { Ip = a.Ip, Hostname = a.Hostname }), plan);
            stock.Ingresses[ingress.Metadata.Uid!] = string.Join(',', front.Addresses.Select(a => a.Ip ?? a.Hostname));
            if (front.IsTaken)
            {
                plan.Warn(ingress, "NoAddress", $"Service \"{front.Name}\" is not managed by the ingress controller: delete it so that the controller can create its own");
            }
        }

        // A host that is named for a certificate only is its owner's all the same: no stranger's wildcard, or rule without a host, gets what that decrypts.
        var hostless = _hostless.OrderByDescending(h => h.Match.Rule.IsRestricted).ToLookup(h => h.Namespace, h => h.Match);
        foreach (var (host, owner) in _owners.Where(o => !_hosts.ContainsKey(o.Key)))
        {
            var (@namespace, wildcard) = (owner.Metadata.Namespace!, HostClaims.WildcardOf(host));
            _hosts[host] = _hosts.TryGetValue(wildcard, out var matches) && claims.Refusal(_owners[wildcard].Metadata.Namespace!, host) is null ? matches : [.. hostless[@namespace]];
        }

        // What no rule takes goes to the default backend of the host's owner, or to one of its namespace; and for the hosts of nobody first to one that has no rules.
        var general = ingresses.Where(_defaults.Contains).OrderBy(i => i.Spec!.Rules?.Count > 0).ToList();
        var byNamespace = general.DistinctBy(i => i.Metadata.Namespace).ToDictionary(i => i.Metadata.Namespace!);
        HostTable<RouteMatch[]> listener = new(ofIngress: true), secureListener = new(ofIngress: true);
        _hosts.TryAdd("", []);
        foreach (var (host, matches) in _hosts)
        {
            var last = host.Length == 0 ? general.FirstOrDefault() : _defaults.Contains(_owners[host]) ? _owners[host] : byNamespace.GetValueOrDefault(_owners[host].Metadata.Namespace!);
            RouteMatch[] ordered = [.. RouteMatch.InOrder(matches), .. DefaultOf(last, host)];
            listener.Add(host, ordered);
            secureListener.Add(host, PassthroughOf(host, ordered) is { } tunnel ? [RouteMatch.OfPrefix(tunnel, new RequestPath("/", "/"))] : ordered);
            secure.HasTlsRules |= Array.Exists(ordered, match => match.Rule.AffectsHandshake);
        }

        // A host of another address must not fall to somebody's wildcard or default backend here.
        foreach (var host in claims.Hosts.Where(host => !_hosts.ContainsKey(host)))
        {
            listener.Add(host, []);
            secureListener.Add(host, []);
        }

        Rules.Canaries.ReportUnused();
        plain.Listeners.Add("", listener);
        secure.Listeners.Add("", secureListener);
        front.Doors.AddRange(plain, secure);
    }

    private static string AddressesOf(IngressObject ingress) => string.Join(',', (ingress.Status?.LoadBalancer?.Ingress ?? []).Select(a => a.Ip ?? a.Hostname));

    private void AddRules(IngressObject ingress, bool isAllowed)
    {
        var rules = ingress.Spec?.Rules ?? [];
        if (!isAllowed)
        {
            plan.Warn(ingress, "TooMany", references.Matches.Exceeded);
            return;
        }

        if (string.Join("; ", references.Classifier.Rejected(ingress).Take(MaxNamedAnnotations)) is { Length: > 0 } rejected)
        {
            plan.Warn(ingress, "AnnotationIgnored", rejected);
        }

        var nginx = references.Classifier.AnnotationsOf(ingress);
        if (ingress.Spec?.DefaultBackend is not null && !nginx.IsCanary)
        {
            _defaults.Add(ingress);
        }

        foreach (var rule in rules.Where(r => MayUse(ingress, r.Host ?? "")))
        {
            var host = rule.Host ?? "";
            _hosts.TryAdd(host, []);
            foreach (var match in Matches.Compile(ingress, host, rule.Http?.Paths ?? []))
            {
                if (match.Rule.Tunnel != TunnelMode.None && _owners[host].Metadata.Namespace != ingress.Metadata.Namespace)
                {
                    plan.Warn(ingress, "HostTaken", $"ssl-passthrough takes all of host \"{host}\", so only its owner can use it");
                    continue;
                }

                AddMatch(ingress.Metadata.Namespace!, host, match);
            }
        }
    }

    private void AddMatch(string @namespace, string host, RouteMatch match)
    {
        var matches = _hosts[host];
        var key = (@namespace, host, match.Kind, match.Path.Text);
        _places.TryAdd(key, matches.Count);
        matches.Add(match);

        // Of a namespace's rules for one path the oldest wins, unless that would drop a restriction.
        var first = _places[key];
        if (match.Rule.IsRestricted && !matches[first].Rule.IsRestricted)
        {
            (matches[first], matches[^1]) = (match, matches[first]);
        }

        if (host.Length == 0)
        {
            _hostless.Add((@namespace, match));
        }
    }

    private RouteMatch[] DefaultOf(IngressObject? ingress, string host)
    {
        if (ingress is null)
        {
            return [];
        }

        // A default backend must not change the handshakes of hosts that its Ingress does not name.
        var rule = Rules.Compile(ingress, host, null, ingress.Spec!.DefaultBackend);
        var isOwnHost = RouteClassifier.HostsOf(ingress).DefaultIfEmpty("").Contains(host)
            || (rule.Tunnel == TunnelMode.None && Rules.CertificatesOf(ingress, host) is not null);
        return rule.AffectsHandshake && !isOwnHost ? [] : [RouteMatch.OfPrefix(rule, new RequestPath("/", "/"))];
    }

    // The backend of the shortest path gets all TLS connections of the host, so no other restriction could apply.
    private Rule? PassthroughOf(string host, RouteMatch[] matches)
    {
        var tunnel = matches.Where(m => m.Rule.Tunnel != TunnelMode.None).MinBy(m => m.Path.Text.Length)?.Rule;
        if (tunnel is null)
        {
            return null;
        }

        if (tunnel.Guard?.AsksForCertificate != true && !_hosts[host].Exists(m => m.Rule.IsRestricted && (m.Rule.IsClosed || m.Rule.Meter != tunnel.Meter)))
        {
            return tunnel;
        }

        plan.Warn(_owners[host], AccessRestrictions.EventReason, $"TLS connections to \"{host}\" are refused: ssl-passthrough would bypass the access restriction of another Ingress");
        return Rule.Closed(tunnel.Meter, TunnelMode.Passthrough);
    }

    private void AddDefaultCertificate(List<ObjectMeta> classes, Door door)
    {
        if (classes.Select(c => new IngressClassSettings(c).DefaultCertificate).FirstOrDefault(name => name is not null) is not var (space, name))
        {
            return;
        }

        var secret = references.SecretOfCluster(new NamespacedName(space, name));
        if (secret.Tls is { } certificate)
        {
            door.Certificates.Add("", [certificate]);
            return;
        }

        foreach (var ingress in ingresses.Where(i => i.Spec?.Tls?.Exists(tls => string.IsNullOrEmpty(tls.SecretName)) == true))
        {
            plan.Warn(ingress, "InvalidCertificateRef", $"The default certificate cannot be used: {secret.Problem}");
        }
    }

    private void AddCertificates(IngressObject ingress, Door door, Front front)
    {
        foreach (var tls in ingress.Spec?.Tls ?? [])
        {
            var hosts = RouteClassifier.TlsHostsOf(ingress, tls).FindAll(host => MayUse(ingress, host));
            if (ingress.Spec!.Rules is null or [])
            {
                // They are its default backend's.
                hosts.ForEach(host => _hosts.TryAdd(host, []));
            }

            if (string.IsNullOrEmpty(tls.SecretName))
            {
                continue; // the default certificate, or a wildcard of another Ingress, may serve it
            }

            references.NoteCertificateUse(ingress, front, tls.SecretName, hosts);
            var (certificate, problem) = references.Certificate(ingress, new NamespacedName(ingress.Metadata.Namespace!, tls.SecretName));
            if (certificate is null)
            {
                plan.Warn(ingress, problem!.Reason, problem.Message);
                continue;
            }

            hosts.ForEach(host => door.Certificates.Add(host, [certificate]));
        }
    }

    private bool MayUse(IngressObject ingress, string host)
    {
        if (host.Length == 0)
        {
            return true;
        }

        if (claims.Refusal(ingress.Metadata.Namespace!, host) is { } refusal)
        {
            plan.Warn(ingress, refusal.Reason, refusal.Message);
            return false;
        }

        _owners.TryAdd(host, claims.OwnerOf(host) ?? ingress);
        return true;
    }

    private static void Report(IngressObject ingress, List<IngressLoadBalancerIngress> addresses, Plan plan)
    {
        if (addresses.Select(a => (a.Ip, a.Hostname)).SequenceEqual((ingress.Status?.LoadBalancer?.Ingress ?? []).Select(a => (a.Ip, a.Hostname))))
        {
            return;
        }

        plan.Chores.Add(new Chore($"Ingress/{NamespacedName.Of(ingress)}", ingress, (client, token) =>
        {
            var changed = ingress.Clone();
            changed.Status = new IngressStatus { LoadBalancer = new IngressLoadBalancerStatus { Ingress = addresses } };
            return client.UpdateStatusAsync(changed, token);
        }));
    }
}
