using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Makes one front of all Ingresses of our classes.</summary>
/// <remarks>They share an address, so a host belongs to the namespace of the oldest Ingress that names it: no other can take a path of it, or show another certificate for it.</remarks>
internal sealed class IngressPlanner(ClusterView view, References references, Stock stock, Plan plan)
{
    /// <summary>On the oldest Ingress of a host: the other namespaces that may use it, separated by commas, or a star.</summary>
    private const string SharedWith = "trireme.dev/share-hosts-with";

    private const int MaxNotices = 5;

    private readonly Dictionary<string, IngressObject> _owners = [];
    private readonly Dictionary<string, List<RouteMatch>> _hosts = [];
    private readonly Dictionary<IngressObject, RouteMatch> _defaults = [];
    private readonly Dictionary<IngressObject, int> _notices = [];

    /// <summary>The Ingresses that are ours to serve, the oldest first.</summary>
    public static List<IngressObject> Ours(ClusterView view)
    {
        var classes = view.IngressClasses.All;
        var ours = classes.Where(c => c.Spec?.Controller == ClusterDefaults.IngressController).Select(c => c.Metadata.Name).ToHashSet();
        var byDefault = classes.Where(c => c.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IsDefaultIngressClass) == "true")
            .OrderByDescending(c => c.Metadata.CreationTimestamp).ThenBy(c => c.Metadata.Name, StringComparer.Ordinal).FirstOrDefault()?.Metadata.Name;
        return [.. References.OldestFirst(view.Ingresses.All.Where(i => ours.Contains(ClassOf(i) ?? byDefault)))];

        static string? ClassOf(IngressObject ingress) => ingress.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IngressClass) ?? ingress.Spec?.IngressClassName;
    }

    public void Add(List<IngressObject> ingresses)
    {
        // One that has changed its class loses our address, unless its new controller has been quicker.
        var left = view.Ingresses.All.ExceptBy(ingresses.Select(i => i.Metadata.Uid), i => i.Metadata.Uid)
            .Where(i => stock.Ingresses.GetValueOrDefault(i.Metadata.Uid!) is { Length: > 0 } given && given == AddressesOf(i)).ToList();
        left.ForEach(former => Report(former, []));
        stock.Ingresses = left.ToDictionary(i => i.Metadata.Uid!, AddressesOf);
        if (ingresses.Count == 0)
        {
            return;
        }

        var front = new Front(null, view, plan);
        Door plain = new(front.Name, 80, isTls: false, ofIngress: true), secure = new(front.Name, 443, isTls: true, ofIngress: true);
        foreach (var ingress in ingresses)
        {
            AddRules(ingress);
            AddCertificates(ingress, secure);
            Report(ingress, front.Addresses.ConvertAll(a => new IngressLoadBalancerIngress { Ip = a.Ip, Hostname = a.Hostname }));
            stock.Ingresses[ingress.Metadata.Uid!] = string.Join(',', front.Addresses.Select(a => a.Ip ?? a.Hostname));
            if (front.IsTaken)
            {
                Say(ingress, "NoAddress", $"Service \"{front.Name}\" is somebody else's: delete it, and one is made for the Ingresses");
            }
        }

        // What no rule takes goes to the default backend of the host's owner, or to one of its namespace; and for the hosts of nobody first to one that has no rules.
        var general = ingresses.Where(_defaults.ContainsKey).OrderBy(i => i.Spec!.Rules?.Count > 0).ToList();
        var byNamespace = general.DistinctBy(i => i.Metadata.Namespace).ToDictionary(i => i.Metadata.Namespace!);
        var listener = new HostTable<RouteMatch[]>(ofIngress: true);
        _hosts.TryAdd("", []);
        foreach (var (host, matches) in _hosts)
        {
            var last = host.Length == 0 ? general.FirstOrDefault() : _defaults.ContainsKey(_owners[host]) ? _owners[host] : byNamespace.GetValueOrDefault(_owners[host].Metadata.Namespace!);
            listener.Add(host, last is null ? RouteMatch.InOrder(matches) : [.. RouteMatch.InOrder(matches), _defaults[last]]);
        }

        plain.Listeners.Add("", listener);
        secure.Listeners.Add("", listener);
        front.Doors.AddRange(plain, secure);
    }

    private static string AddressesOf(IngressObject ingress) => string.Join(',', (ingress.Status?.LoadBalancer?.Ingress ?? []).Select(a => a.Ip ?? a.Hostname));

    private void AddRules(IngressObject ingress)
    {
        var rules = ingress.Spec?.Rules ?? [];
        if (!references.Matches.TryTake(ingress.Metadata.Namespace!, rules.Sum(r => r.Http?.Paths?.Count ?? 1)))
        {
            Say(ingress, "TooMany", references.Matches.Exceeded);
            return;
        }

        if (ingress.Metadata.Annotations?.Keys.FirstOrDefault(k => k.Contains("ingress.kubernetes.io/", StringComparison.Ordinal)) is { } foreign)
        {
            Say(ingress, "AnnotationIgnored", $"Annotations for other controllers, such as {foreign}, are not acted on: an HTTPRoute says such things");
        }

        if (ingress.Spec?.DefaultBackend is { } fallback)
        {
            _defaults[ingress] = RouteMatch.OfPrefix(RuleOf(ingress, fallback), new RequestPath("/", "/"));
        }

        foreach (var rule in rules.Where(r => MayUse(ingress, r.Host ?? "")))
        {
            var matches = _hosts.TryGetValue(rule.Host ?? "", out var known) ? known : _hosts[rule.Host ?? ""] = [];
            foreach (var path in rule.Http?.Paths ?? [])
            {
                if (!RequestPath.TryParseWritten(path.Path is null or "" ? "/" : path.Path, out var parsed))
                {
                    Say(ingress, "InvalidPath", $"\"{path.Path}\" is no path that a request can have");
                    continue;
                }

                var action = RuleOf(ingress, path.Backend);
                matches.Add(path.PathType == "Exact" ? new RouteMatch(action, PathKind.Exact, parsed) : RouteMatch.OfPrefix(action, parsed));
            }
        }
    }

    private void AddCertificates(IngressObject ingress, Door door)
    {
        foreach (var tls in ingress.Spec?.Tls ?? [])
        {
            // Without hosts it is for those of the rules, and for all if they name none.
            var named = tls.Hosts is { Count: > 0 } ? tls.Hosts : [.. (ingress.Spec!.Rules ?? []).Select(r => r.Host ?? "").DefaultIfEmpty("")];
            var hosts = named.FindAll(host => MayUse(ingress, host));
            if (ingress.Spec!.Rules is null or [])
            {
                // They are its default backend's, not a stranger's whose rules name no host.
                hosts.ForEach(host => _hosts.TryAdd(host, []));
            }

            if (string.IsNullOrEmpty(tls.SecretName))
            {
                continue; // a wildcard's of another Ingress may serve it
            }

            var (certificate, problem) = references.Certificate(ingress, new NamespacedName(ingress.Metadata.Namespace!, tls.SecretName));
            if (certificate is null)
            {
                Say(ingress, problem!.Reason, problem.Message);
                continue;
            }

            hosts.ForEach(host => door.Certificates.Add(host, [certificate]));
        }
    }

    private Rule RuleOf(IngressObject ingress, IngressBackend? to)
    {
        var (backend, problem) = to?.Service is { } service
            ? references.Backend(new NamespacedName(ingress.Metadata.Namespace!, service.Name ?? ""), service.Port?.Number ?? 0, service.Port?.Name, isGrpc: false)
            : (new Backend(null, false), new Problem("InvalidKind", "Only Services can be backends"));
        if (problem is not null)
        {
            Say(ingress, problem.Reason, problem.Message);
        }

        return new Rule(references.MeterOf("Ingress", ingress), [backend], references.NewDice()) { WithoutBackend = 503 };
    }

    private bool MayUse(IngressObject ingress, string host)
    {
        if (host.Length == 0)
        {
            return true;
        }

        // A name under an older wildcard would be served with that one's certificate.
        var dot = host.IndexOf('.', StringComparison.Ordinal);
        var owner = (_owners.GetValueOrDefault(host) ?? (dot < 0 ? null : _owners.GetValueOrDefault("*" + host[dot..])) ?? ingress).Metadata;
        if (owner.Namespace == ingress.Metadata.Namespace
            || owner.Annotations?.GetValueOrDefault(SharedWith)?.Split(',', StringSplitOptions.TrimEntries).Any(n => n == "*" || n == ingress.Metadata.Namespace) == true)
        {
            _owners.TryAdd(host, ingress);
            return true;
        }

        Say(ingress, "HostTaken", $"Host \"{host}\" belongs to an older Ingress of another namespace, which can share it by the annotation {SharedWith}");
        return false;
    }

    private void Say(IngressObject ingress, string reason, string message)
    {
        if ((_notices[ingress] = _notices.GetValueOrDefault(ingress) + 1) <= MaxNotices)
        {
            plan.Notices.Add(new Notice(ingress, reason, message));
        }
    }

    private void Report(IngressObject ingress, List<IngressLoadBalancerIngress> addresses)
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
