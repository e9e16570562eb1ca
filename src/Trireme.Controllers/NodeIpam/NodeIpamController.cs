using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeIpam;

/// <summary>Gives each node its part of the cluster's pod range of each family, for good: <c>spec.podCIDR</c> never changes once set.</summary>
internal sealed class NodeIpamController : Controller
{
    private readonly ISharedInformer<Node> _nodes;
    private readonly IEventRecorder _events;
    private readonly CidrSet[] _cidrs;

    // What was assigned and is perhaps not in the cache yet. One worker, so no lock.
    private readonly Dictionary<string, List<string>> _assigned = new(StringComparer.Ordinal);
    private bool _isSeeded;

    public NodeIpamController(ControllerContext context)
        : base("node-ipam-controller", context, 1)
    {
        _cidrs = CidrSet.Of(context.Options);
        _events = context.EventRecorder("cidrAllocator");
        _nodes = context.Informers.For<Node>();
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(
            EnqueueWithout,
            (_, now) => EnqueueWithout(now),
            gone =>
            {
                Enqueue(gone);

                // A part is free again: nodes that found none may get it.
                foreach (var node in _nodes.Indexer.List())
                {
                    EnqueueWithout(node);
                }
            }));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_nodes.Indexer.Get(null, key.Name) is not { } node)
        {
            _assigned.Remove(key.Name);
            return ReconcileResult.Done;
        }

        if (!string.IsNullOrEmpty(node.Spec?.PodCIDR) || node.Metadata.DeletionTimestamp is not null)
        {
            return ReconcileResult.Done;
        }

        // What another manager gave away a moment before we took over may not be in the cache, and a range given twice stays so for good.
        await SeedAsync(cancellationToken);
        var used = _nodes.Indexer.List().SelectMany(RangesOf).Concat(_assigned.Where(a => a.Key != key.Name).SelectMany(a => a.Value)).ToList();
        List<string> cidrs = [.. _cidrs.Select(set => set.FirstBeside(used)).OfType<string>()];
        if (cidrs.Count < _cidrs.Length)
        {
            _events.Event(node, "Normal", "CIDRNotAvailable", $"Node {key.Name} status is now: CIDRNotAvailable");
            return ReconcileResult.Done;
        }

        // The uid is in the body so that it is this very node; its version, so that no other manager has assigned meanwhile.
        var body = GuardedPatch.Of(node.Metadata, thisVersionOnly: true, beside: writer =>
        {
            writer.WriteStartObject("spec"u8);
            writer.WriteString("podCIDR"u8, cidrs[0]);
            writer.WriteStartArray("podCIDRs"u8);
            cidrs.ForEach(writer.WriteStringValue);
            writer.WriteEndArray();
            writer.WriteEndObject();
        });
        _assigned[key.Name] = cidrs;
        await Client.PatchAsync<Node>(null, key.Name, Patch.Merge(body), null, cancellationToken);
        Logger.LogInformation("Node {Node} gets pod range {Cidr}", key.Name, string.Join(',', cidrs));
        return ReconcileResult.Done;
    }

    protected override void OnTermStarted()
    {
        _assigned.Clear();
        _isSeeded = false;
    }

    /// <summary>Once a term: the ranges of all nodes as the API knows them now.</summary>
    private async Task SeedAsync(CancellationToken cancellationToken)
    {
        if (_isSeeded)
        {
            return;
        }

        foreach (var node in (await Client.ListAsync<Node>(null, null, cancellationToken)).Items)
        {
            if (RangesOf(node) is { Count: > 0 } cidrs)
            {
                _assigned[node.Metadata.Name!] = cidrs;
            }
        }

        _isSeeded = true;
    }

    private static List<string> RangesOf(Node node) => node.Spec?.PodCIDRs is { Count: > 0 } all ? all : node.Spec?.PodCIDR is { Length: > 0 } one ? [one] : [];

    private void EnqueueWithout(Node node)
    {
        if (string.IsNullOrEmpty(node.Spec?.PodCIDR))
        {
            Enqueue(node);
        }
    }
}
