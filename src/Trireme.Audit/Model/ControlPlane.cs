using System.Globalization;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Pods;
using Trireme.Audit.Machines;

namespace Trireme.Audit.Model;

/// <summary>Store, API servers and the ways to them, from the traces that Trireme, kubeadm, k3s and RKE2 leave in the API. The one place that knows distributions.</summary>
internal sealed class ControlPlane(ClusterModel cluster)
{
    public const string OwnKubeconfig = "this kubeconfig";

    private readonly ILookup<string, Node> _byHost = cluster.Nodes.SelectMany(n => n.Addresses.Append(n.Name), (n, host) => (n, host)).ToLookup(p => p.host, p => p.n);

    public bool IsTrireme { get; } = cluster.Inventory.Version?.Contains("+trireme", StringComparison.Ordinal) == true;

    /// <summary>Whether something proves that silent machines are off: a program of the servers, an operator, or a cloud that removes their Nodes.</summary>
    public bool IsFenced { get; } = cluster.Machines.Any(m => m.Facts.Fences == true) || cluster.Nodes.Any(IsInCloud) || cluster.Workloads.Any(w => w.Spec.Runs("remediation"));

    /// <summary>Whether this is <c>trireme server</c>, which runs on no node and needs neither elections nor an API server Lease.</summary>
    public bool IsSingleProcess => IsTrireme && Servers.Count == 0 && cluster.Knows<Node>() && cluster.Knows<Lease>()
        && !cluster.In<Lease>(ClusterModel.System).Any(l => l.Name == "kube-controller-manager" || l.Label("apiserver.kubernetes.io/identity") is not null);

    public bool IsK3s { get; } = cluster.Inventory.Version?.Contains("+k3s", StringComparison.Ordinal) == true;

    /// <summary>Whether something adds nodes when pods find no room.</summary>
    public bool Grows { get; } = cluster.Workloads.Any(w => w.Spec.Runs("cluster-autoscaler") || w.Spec.Runs("karpenter"));

    /// <summary>None where a provider keeps them out of sight.</summary>
    public IReadOnlyList<Node> Servers { get; } = [.. cluster.Nodes.Where(n => n.IsServer)];

    /// <summary>The machines on which an API server works.</summary>
    public IReadOnlyList<string> ApiServers => field ??= [.. FindApiServers().Distinct()];

    /// <summary>Empty when nothing is to be seen of the store.</summary>
    public IReadOnlyList<StoreMember> Members => field ??= [.. FindMembers().Select(WithVitals)];

    public IReadOnlyList<StoreMember> Voters => field ??= [.. Members.Where(m => !m.IsLearner)];

    public int Needed => (Voters.Count / 2) + 1;

    /// <summary>Voters that may still be lost; negative when too many are.</summary>
    public int Margin => Voters.Count(v => v.IsHealthy) - Needed;

    /// <summary>Addresses that move between machines, each with the machine that may have it.</summary>
    public IReadOnlyList<(string Machine, VirtualAddress Address)> VirtualAddresses => field ??=
    [
        .. cluster.Machines.SelectMany(m => m.Facts.VirtualAddresses ?? [], (m, address) => (m.Node.Name, address)),
        .. from pod in cluster.All<Pod>()
           where pod.Spec.Runs("kube-vip") && pod.Spec!.HostNetwork && pod.IsReady() && NodeAt(pod.Spec.NodeName ?? "")?.IsUp != false
           let address = pod.Spec.Variable("address") ?? pod.Spec.Variable("vip_address")
           where address is not null
           select (pod.Spec?.NodeName ?? "", new VirtualAddress(address, FollowsHealth: true)),
    ];

    /// <summary>Who looks for the API where. Not those who ask a balancer on their own machine.</summary>
    public IReadOnlyList<Entrance> Entrances => field ??=
    [
        .. from way in Ways()
           let url = Uri.TryCreate(way.Url, UriKind.Absolute, out var parsed) ? parsed : null
           where url is { IsLoopback: false } && !way.Url!.EndsWith(':')
           group way.User by url.IdnHost into users
           let addresses = cluster.Inventory.Entry is { } entry && entry.Server.IdnHost == users.Key ? entry.Addresses : System.Net.IPAddress.TryParse(users.Key, out _) ? [users.Key] : []
           select EntranceAt(users.Key, addresses, [.. users]),
    ];

    /// <summary>How each server takes snapshots, as far as that is known.</summary>
    public IEnumerable<(Node Server, SnapshotHabit Habit)> Snapshots =>
        from server in Servers
        let habit = FactsOf(server.Name)?.Snapshots ?? RancherHabit(server)
        where habit is not null
        select (server, habit);

    /// <summary>When Trireme's last snapshot was <c>taken</c>, or one was <c>proved</c>.</summary>
    public DateTimeOffset? LastSnapshot(string what) =>
        DateTimeOffset.TryParse(Json(cluster.Find<ConfigMap>(ClusterModel.System, "trireme-snapshots")?.Data?.GetValueOrDefault("last"))?[what]?.AsString(), CultureInfo.InvariantCulture, out var time)
            ? time
            : null;

    /// <summary>Trireme's last snapshot at its snapshotTarget.</summary>
    public Api.Volumes.TargetSnapshot? TargetSnapshot =>
        Json(cluster.Find<ConfigMap>(ClusterModel.System, "trireme-snapshots")?.Data?.GetValueOrDefault("last"))?["atTarget"] is { } saved
        && DateTimeOffset.TryParse(saved["taken"]?.AsString(), CultureInfo.InvariantCulture, out var taken)
            ? new(saved["target"]?.AsString() ?? "", taken, saved["isOnServer"]?.AsBoolean() == true)
            : null;

    /// <summary>The static pods of a component of kubeadm or RKE2.</summary>
    public IEnumerable<Pod> PodsOf(string component) => cluster.In<Pod>(ClusterModel.System).Where(p => p.Label("component") == component && p.Label("tier") == "control-plane");

    /// <summary>The hosts at which an API server's pod looks for the store, its own machine aside.</summary>
    public IEnumerable<string> StoreHostsOf(Pod apiServer) =>
        from text in apiServer.Spec.Words.Flag("--etcd-servers")?.Split(',') ?? []
        let url = Uri.TryCreate(text, UriKind.Absolute, out var parsed) ? parsed : null
        where url is { IsLoopback: false } && NodeAt(url.IdnHost)?.Name != apiServer.Spec?.NodeName
        select url.IdnHost;

    public MachineFacts? FactsOf(string machine) => cluster.Machines.FirstOrDefault(m => m.Node.Name == machine).Facts;

    public Node? NodeAt(string host) => _byHost[host].FirstOrDefault();

    public static bool IsInCloud(Node node) => node.Spec?.ProviderID?.Split(':')[0] is not (null or "" or "k3s" or "rke2" or "kind");

    private Entrance EntranceAt(string host, IReadOnlyList<string> addresses, IReadOnlyList<string> users)
    {
        var holders = VirtualAddresses.Where(v => v.Address.Address == host || addresses.Contains(v.Address.Address)).Select(v => v.Machine).Distinct().ToList();
        var nodes = addresses.DefaultIfEmpty(host).Select(a => (NodeAt(a) ?? NodeAt(host))?.Name).Distinct().ToList();
        return new Entrance(host, users, holders.Count > 0 ? holders : nodes.Contains(null) ? [] : [.. nodes.OfType<string>()], addresses.Count);
    }

    private IEnumerable<(string User, string? Url)> Ways() =>
    [
        (OwnKubeconfig, cluster.Inventory.Entry?.Server.ToString()),
        ("kube-proxy", MachineSurvey.ServerIn(cluster.Find<ConfigMap>(ClusterModel.System, "kube-proxy")?.Data?.GetValueOrDefault("kubeconfig.conf") ?? "")),
        ("kubeadm's kubelets", "https://" + (cluster.Find<ConfigMap>(ClusterModel.System, "kubeadm-config")?.Data?.GetValueOrDefault("ClusterConfiguration") ?? "")
            .Split([' ', '\n', '"', '\''], StringSplitOptions.RemoveEmptyEntries).Flag("controlPlaneEndpoint:")),
        .. cluster.Machines.Where(m => !m.Node.IsServer).Select(m => ($"the kubelet of {m.Node.Name}", m.Facts.KubeletServer)),
        .. from workload in cluster.WorkloadsIn[ClusterModel.System]
           let host = workload.Spec.Variable("KUBERNETES_SERVICE_HOST")
           where host is not null && NodeAt(host) is not null
           select (workload.ToString(), "https://" + host),
    ];

    private IEnumerable<string> FindApiServers()
    {
        var listed = cluster.In<EndpointSlice>("default").Where(s => s.Label(WellKnownLabels.ServiceName) == "kubernetes")
            .SelectMany(s => s.Endpoints ?? []).SelectMany(e => e.Addresses ?? []).ToList();

        // An address that is no node's may be a balancer's.
        return Servers.Count == 0 ? []
            : listed.Count > 0 && listed.TrueForAll(a => NodeAt(a) is not null) ? listed.Select(a => NodeAt(a)!.Name)
            : Servers.Where(s => s.IsUp && PodsOf("kube-apiserver").All(p => p.Spec?.NodeName != s.Name || p.IsReady())).Select(s => s.Name);
    }

    private IEnumerable<StoreMember> FindMembers()
    {
        var reports = cluster.Machines.Where(m => m.Node.IsServer && m.Node.IsUp && m.Facts.Members is not null).Select(m => m.Facts);
        if ((cluster.Inventory.Members ?? reports.MaxBy(r => r.Since)?.Members) is { } said)
        {
            return said;
        }

        if (PodsOf("etcd").Any())
        {
            return PodsOf("etcd").Select(p => new StoreMember(
                p.Spec?.NodeName ?? p.Name, p.IsReady() && NodeAt(p.Spec?.NodeName ?? "")?.IsUp != false, Version: p.Spec.Images.FirstOrDefault()?.Split('/')[^1]));
        }

        // A k3s server without etcd and without a database of yours has SQLite.
        var own = cluster.Nodes.Where(n => n.Label("node-role.kubernetes.io/etcd") is not null).ToList();
        if (own.Count == 0 && Servers is [var only] && RancherArguments(only) is { } arguments && arguments.Flag("--datastore-endpoint") is null
            && only.Annotation("k3s.io/node-env")?.Contains("DATASTORE_ENDPOINT", StringComparison.Ordinal) != true)
        {
            own.Add(only);
        }

        // One name may stand for a whole store; one address does not tell either.
        var external = PodsOf("kube-apiserver").SelectMany(p => (p.Spec.Words.Flag("--etcd-servers") ?? "").Split(','))
            .Select(text => Uri.TryCreate(text, UriKind.Absolute, out var url) && !url.IsLoopback ? url.IdnHost : null).OfType<string>().Distinct().ToList();
        return external.Count > 1 ? external.Select(host => new StoreMember(NodeAt(host)?.Name ?? host, NodeAt(host)?.IsUp != false)) : own.Select(n => new StoreMember(n.Name, n.IsUp));
    }

    private StoreMember WithVitals(StoreMember member) => !IsTrireme && FactsOf(member.Machine)?.Member is { } vitals
        ? member with { IsHealthy = member.IsHealthy && !vitals.IsLeaderless, IsLearner = vitals.IsLearner, Version = vitals.Version ?? member.Version }
        : member;

    private static SnapshotHabit? RancherHabit(Node server) => server.Label("node-role.kubernetes.io/etcd") is not null && RancherArguments(server) is { } arguments
        ? new(arguments.Flag("--etcd-disable-snapshots") == "true" ? 0 : 12, arguments.Flag("--etcd-s3") != "true" && arguments.Flag("--etcd-snapshot-dir") is null)
        : null;

    private static IEnumerable<string>? RancherArguments(Node node) => Json(node.Annotation("k3s.io/node-args") ?? node.Annotation("rke2.io/node-args"))?.AsArray()?.Strings;

    private static ApiNode? Json(string? text)
    {
        try
        {
            return text is null ? null : ApiNode.Parse(text);
        }
        catch (FormatException)
        {
            return null;
        }
    }
}

/// <summary>A way to the API.</summary>
/// <param name="Host">Name or address.</param>
/// <param name="Users">Who takes it.</param>
/// <param name="Machines">Those that can answer to it; none when it is outside of the cluster.</param>
/// <param name="Addresses">How many it was seen to lead to; 0 when it was not looked up.</param>
internal sealed record Entrance(string Host, IReadOnlyList<string> Users, IReadOnlyList<string> Machines, int Addresses);
