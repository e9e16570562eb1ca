using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.ClusterDns;

/// <summary>
/// Moves a replica of cluster DNS out of a zone that has two more than another which could take it. The scheduler spreads pods when they are made: zones that come later,
/// or come back, would stay without.
/// </summary>
/// <remarks>One at a time, and only while all are ready. The same way is not tried twice in an hour: the scheduler may have reasons of its own.</remarks>
internal sealed class DnsSpreadController : Controller
{
    private static readonly NamespacedName s_dns = new("kube-system", "coredns");

    // Nodes that come back together are all seen before anything moves.
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_again = TimeSpan.FromHours(1);

    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<Pod> _pods;
    private readonly Dictionary<string, long> _tried = [];

    public DnsSpreadController(ControllerContext context)
        : base("cluster-dns-spread-controller", context, 1)
    {
        _nodes = context.Informers.For<Node>();
        _pods = context.Informers.For<Pod>();
    }

    protected override void OnTermStarted() => Queue.AddAfter(s_dns, s_interval);

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        var pods = _pods.Indexer.List(key.Namespace).Where(p => p.Metadata.Labels?.GetValueOrDefault("k8s-app") == "kube-dns" && !p.IsTerminal()).ToList();
        var nodes = _nodes.Indexer.List().Where(n => ZoneOf(n) is not null).ToDictionary(n => n.Metadata.Name!);
        if (pods.Count == 0 || !pods.TrueForAll(p => p.IsActive() && p.IsReady() && nodes.ContainsKey(p.Spec?.NodeName ?? "")))
        {
            return ReconcileResult.After(s_interval);
        }

        var zones = pods.ToLookup(p => ZoneOf(nodes[p.Spec!.NodeName!])!);
        var fullest = zones.MaxBy(zone => zone.Count())!;
        var moved = fullest.First();
        var occupied = pods.Select(p => p.Spec!.NodeName).ToHashSet();
        var target = nodes.Values.Where(n => Takes(n, moved) && !occupied.Contains(n.Metadata.Name)).Select(n => ZoneOf(n)!).MinBy(zone => zones[zone].Count());
        var way = $"{fullest.Key} ({fullest.Count()}) to {target}";
        if (target is not null && zones[target].Count() + 2 <= fullest.Count() && !(_tried.TryGetValue(way, out var at) && Time.GetElapsedTime(at) < s_again))
        {
            _tried[way] = Time.GetTimestamp();
            Logger.LogInformation("Moving a replica of cluster DNS from zone {Way}", way);
            await Client.DeleteAsync<Pod>(key.Namespace, moved.Metadata.Name!, new DeleteRequest(PreconditionUid: moved.Metadata.Uid), cancellationToken);
        }

        return ReconcileResult.After(s_interval);
    }

    private static string? ZoneOf(Node node) => node.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Zone);

    private static bool Takes(Node node, Pod pod) => node.IsReady() && node.Spec?.Unschedulable != true
        && new NodeSelection(pod.Spec!).Matches(node.Metadata.Name!, node.Metadata.Labels) && new Tolerations(pod.Spec!.Tolerations).FirstUntolerated([.. node.Spec?.Taints ?? []]) is null;
}
