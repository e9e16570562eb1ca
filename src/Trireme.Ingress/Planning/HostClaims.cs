using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Watching;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Which namespace a host belongs to: the first that named it, for as long as any of its Ingresses or Gateways does; and with a wildcard the names under it that nobody had.</summary>
/// <remarks>An Ingress does not say when it got a host. So what a namespace has is recorded where tenants cannot write, and age decides only between claims that are not recorded yet.</remarks>
internal sealed class HostClaims
{
    /// <summary>On an Ingress or Gateway of the owner: the other namespaces that may use its hosts, separated by commas, or a star.</summary>
    private const string SharedWith = "trireme.dev/share-hosts-with";

    private const string HostsKey = "hosts";

    // So many fit a ConfigMap, however long they are.
    private readonly Allowance _hosts = new(4000, "hosts");
    private readonly Dictionary<string, string> _owners = [];
    private readonly Dictionary<string, IngressObject> _ingresses = [];
    private readonly bool _hasGateways;
    private readonly ILookup<(string Namespace, string Host), string> _shares;
    private readonly ILookup<string, string?> _seen;
    private readonly Dictionary<string, ConfigMap> _records;
    private readonly HashSet<(string Namespace, string Host)> _recorded;

    /// <param name="ingresses">Ours, the oldest first.</param>
    /// <param name="gateways">Ours.</param>
    /// <param name="view">Has the records.</param>
    /// <param name="plan">That is made.</param>
    public HostClaims(List<IngressObject> ingresses, List<Gateway> gateways, ClusterView view, Plan plan)
    {
        _hasGateways = view.Gateways.IsWatched;
        _seen = plan.SeenIngresses.Concat(plan.SeenGateways).ToLookup(i => i.Metadata.Namespace!, i => i.Metadata.ResourceVersion);
        _records = view.HostRecords.All.Where(IsRecord).ToDictionary(NamespaceOf);
        _recorded = _records.SelectMany(r => TextOf(r.Value).Split('\n').Select(host => (r.Key, host))).ToHashSet();
        var claims = References.OldestFirst(ingresses.Concat<IKubernetesObject>(gateways))
            .SelectMany(user => user is Gateway gateway ? HostsOf(gateway) : HostsOf((IngressObject)user), (user, host) => (User: user, Key: (user.Metadata.Namespace!, host))).ToList();
        _shares = claims.Select(c => (c.Key, With: c.User.Metadata.Annotations?.GetValueOrDefault(SharedWith))).Where(c => c.With is not null).ToLookup(c => c.Key, c => c.With!);

        // Release 0.4.0 recorded no Gateways, and their wildcards took no names. So those come last, and an upgrade leaves each Gateway what it had.
        foreach (var (user, (@namespace, host)) in claims.OrderByDescending(c => _recorded.Contains(c.Key)).ThenBy(c => c.User is Gateway && c.Key.host[0] == '*'))
        {
            // A name under another's wildcard would be served with that one's certificate.
            if (!_owners.ContainsKey(host) && (_recorded.Contains((@namespace, host)) || (NamespaceOf(host) ?? @namespace) == @namespace) && _hosts.TryTake(@namespace, 1))
            {
                _owners[host] = @namespace;
            }

            if (user is IngressObject ingress && _owners.GetValueOrDefault(host) == @namespace)
            {
                _ingresses.TryAdd(host, ingress);
            }
        }
    }

    /// <summary>Those that an Ingress of the owner names.</summary>
    public IEnumerable<string> Hosts => _ingresses.Keys;

    public static bool IsHost(string host) => host.Length <= NameRules.SubdomainMaxLength && NameRules.Dns1123Subdomain(host is ['*', '.', .. var rest] ? rest : host).Count == 0;

    /// <summary>Those of its listeners. They are checked here, because the user installs the definition that should refuse a line break.</summary>
    public static IEnumerable<string> HostsOf(Gateway gateway) => gateway.Spec.Listeners.Select(l => l.Hostname).Where(IsHost).Distinct();

    /// <summary>The wildcard that stands for a name.</summary>
    public static string WildcardOf(string host) => host.IndexOf('.', StringComparison.Ordinal) is >= 0 and var dot ? "*" + host[dot..] : host;

    /// <summary>The oldest Ingress of the owner that names this very host; null if only its Gateways do, if it is a guest's under a wildcard, or nobody's.</summary>
    public IngressObject? OwnerOf(string host) => _ingresses.GetValueOrDefault(host);

    /// <summary>Why a namespace may not use a host; null if it may.</summary>
    public Problem? Refusal(string @namespace, string host) => NamespaceOf(host) switch
    {
        null => new("TooMany", _hosts.Exceeded),
        var owner when owner == @namespace || Shares(owner, host, @namespace) => null,
        _ => new("HostTaken", $"Host \"{host}\" belongs to another namespace, whose Ingress or Gateway can share it with the annotation {SharedWith}"),
    };

    /// <summary>Whether a namespace that names a host has agreed that another uses it.</summary>
    public bool Shares(string @namespace, string host, string other) =>
        _shares[(@namespace, host)].Concat(_shares[(@namespace, WildcardOf(host))]).SelectMany(s => s.Split(',', StringSplitOptions.TrimEntries)).Any(n => n == "*" || n == other);

    /// <summary>What is to be written so that the records say who has what.</summary>
    public IEnumerable<Chore> Chores()
    {
        // A wildcard waits for the older claims of others under it: recorded first, it would take their names.
        List<(string Namespace, string Host)> claims = [.. _owners.Select(o => (o.Value, o.Key))];
        var waiting = claims.Where(c => !_recorded.Contains(c) && NamespaceOf(WildcardOf(c.Host)) != c.Namespace).Select(c => WildcardOf(c.Host)).ToHashSet();
        var owned = claims.Where(c => _recorded.Contains(c) || !waiting.Contains(c.Host)).ToLookup(c => c.Namespace, c => c.Host);
        foreach (var @namespace in owned.Select(o => o.Key).Union(_records.Keys))
        {
            var (present, text) = (_records.GetValueOrDefault(@namespace), string.Concat(owned[@namespace].Order(StringComparer.Ordinal).Select(host => host + "\n")));
            if (text.Length == 0 || text != TextOf(present))
            {
                yield return new Chore($"ConfigMap/{ClusterView.OwnNamespace}/{NameOf(@namespace)}", null, (client, token) => RecordAsync(client, @namespace, present, text, token));
            }
        }
    }

    private static string NameOf(string @namespace) => ClusterDefaults.IngressHostsPrefix + @namespace;

    private static bool IsRecord(ConfigMap map) => map.Metadata.Name == NameOf(NamespaceOf(map));

    private static string NamespaceOf(ConfigMap record) => record.Metadata.Labels![ClusterView.HostsOfLabel];

    private static string TextOf(ConfigMap? record) => record?.Data?.GetValueOrDefault(HostsKey) ?? "";

    private static IEnumerable<string> HostsOf(IngressObject ingress) =>
        (ingress.Spec?.Rules ?? []).Select(r => r.Host ?? "").Concat((ingress.Spec?.Tls ?? []).SelectMany(t => t.Hosts ?? [])).Where(host => host.Length > 0).Distinct();

    public string? NamespaceOf(string host) => _owners.GetValueOrDefault(host) ?? _owners.GetValueOrDefault(WildcardOf(host));

    private async Task<bool> HasUnseenAsync<T>(IApiClient client, string @namespace, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> =>
        (await client.Confirmed().ListAsync<T>(@namespace, null, cancellationToken)).Items.ExceptBy(_seen[@namespace], o => o.Metadata.ResourceVersion).Any();

    private async Task RecordAsync(IApiClient client, string @namespace, ConfigMap? present, string text, CancellationToken cancellationToken)
    {
        // A host that is given up may never come back: the store itself is asked whether there is an Ingress or Gateway that was not seen. A new plan follows if so.
        if (TextOf(present).Split('\n').Except(text.Split('\n')).Any()
            && (await HasUnseenAsync<IngressObject>(client, @namespace, cancellationToken) || (_hasGateways && await HasUnseenAsync<Gateway>(client, @namespace, cancellationToken))))
        {
            return;
        }

        // Nor is one that is recorded ever taken away: the record of its owner may be on its way here.
        var wanted = text.Split('\n').Except(TextOf(present).Split('\n')).SelectMany(host => new[] { host, WildcardOf(host) }).ToHashSet();
        if (wanted.Count > 0
            && (await client.Confirmed().ListAsync<ConfigMap>(ClusterView.OwnNamespace, new() { LabelSelector = ClusterView.HostsOfLabel }, cancellationToken)).Items
                .Exists(r => IsRecord(r) && wanted.Overlaps(TextOf(r).Split('\n').Except(TextOf(_records.GetValueOrDefault(NamespaceOf(r))).Split('\n')))))
        {
            return;
        }

        var record = present?.Clone()
            ?? new ConfigMap { Metadata = new ObjectMeta { Namespace = ClusterView.OwnNamespace, Name = NameOf(@namespace), Labels = new() { [ClusterView.HostsOfLabel] = @namespace } } };
        record.Data = new() { [HostsKey] = text };
        await (present is null ? client.CreateAsync(record, cancellationToken)
            : text.Length > 0 ? client.UpdateAsync(record, cancellationToken)
            : client.DeleteAsync<ConfigMap>(ClusterView.OwnNamespace, record.Metadata.Name!, new DeleteRequest(PreconditionResourceVersion: record.Metadata.ResourceVersion), cancellationToken));
    }
}
