using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Kubelet.Plugins;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Tells the cluster which drivers the node has: its CSINode, labels for where it is, and the annotation that older attachers read.</summary>
/// <remarks>A node that never had a driver has no CSINode. Labels stay when their driver goes: volumes are tied to them.</remarks>
internal sealed class DriverAnnouncer(
    string nodeName, DriverRegistry registry, DriverSettings settings, IApiClient client, IEventRecorder events, TimeProvider time, ILogger<DriverAnnouncer> logger)
{
    private const string NodeIds = "csi.volume.kubernetes.io/nodeid";

    // A Node that was deleted and has registered again has lost all of it.
    private static readonly TimeSpan s_period = TimeSpan.FromMinutes(1);

    private readonly WorkQueue<string> _queue = new(time, TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(10));

    public void Wake() => _queue.Add(nodeName);

    /// <summary>Announces when woken, and now and then while there are drivers; until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => _queue.WorkAsync(
        async (key, stop) =>
        {
            try
            {
                if (registry.IsSettled || registry.Drivers.Count > 0)
                {
                    var next = await RecountAsync(stop);
                    await AnnounceAsync(registry.IsSettled, registry.Drivers, stop);
                    _queue.Forget(key);
                    if (registry.Drivers.Count > 0)
                    {
                        _queue.AddAfter(key, next);
                    }
                }
            }
            catch (Exception e) when (!stop.IsCancellationRequested)
            {
                logger.LogDebug("Failed to publish the node's CSI drivers: {Error}", e.Message);
                _queue.AddRateLimited(key);
            }
        },
        cancellationToken);

    private static CSINodeDriver EntryOf(Driver driver) => new()
    {
        Name = driver.Name,
        NodeID = driver.Info.NodeId,
        TopologyKeys = driver.Info.AccessibleTopology?.Segments is { Count: > 0 } segments ? [.. segments.Keys.Order(StringComparer.Ordinal)] : null,
        Allocatable = driver.Info.MaxVolumesPerNode > 0 ? new VolumeNodeResources { Count = (int)Math.Min(driver.Info.MaxVolumesPerNode, int.MaxValue) } : null,
    };

    private static bool IsSameNode(CSINodeDriver one, CSINodeDriver other) => one.NodeID == other.NodeID && (one.TopologyKeys ?? []).SequenceEqual(other.TopologyKeys ?? []);

    /// <summary>Asks the drivers that want it for their limit; returns when that is due again.</summary>
    private async Task<TimeSpan> RecountAsync(CancellationToken cancellationToken)
    {
        var next = s_period;
        foreach (var driver in registry.Drivers)
        {
            if ((await settings.OfAsync(driver, cancellationToken)).NodeAllocatableUpdatePeriodSeconds is { } seconds)
            {
                next = TimeSpan.FromSeconds(Math.Min(Math.Max(seconds, 10), next.TotalSeconds));
                try
                {
                    await registry.RecountAsync(driver, cancellationToken);
                }
                catch (DriverException e)
                {
                    logger.LogDebug("Failed to get the volume limit of CSI driver {Driver}: {Error}", driver.Name, e.Message);
                }
            }
        }

        return next;
    }

    /// <param name="areAll">Whether a driver that is not among them is gone.</param>
    /// <param name="drivers">Those that have registered.</param>
    /// <param name="cancellationToken">Ends the requests.</param>
    private async Task AnnounceAsync(bool areAll, IReadOnlyList<Driver> drivers, CancellationToken cancellationToken)
    {
        var known = await client.FindAsync<CSINode>(null, nodeName, cancellationToken);
        if (known is null && drivers.Count == 0)
        {
            return;
        }

        var node = await client.GetAsync<Node>(null, nodeName, cancellationToken);
        var before = known?.Spec?.Drivers ?? [];
        var entries = before.FindAll(e => !areAll && !drivers.Any(d => d.Name == e.Name));
        foreach (var driver in drivers)
        {
            if (await TryLabelAsync(node, driver, cancellationToken) is { } labelled)
            {
                node = labelled;
                entries.Add(EntryOf(driver));
            }
        }

        var ids = entries.Count == 0 ? null : new JsonObject(entries.Select(e => KeyValuePair.Create(e.Name!, (JsonNode?)e.NodeID))).ToJsonString();
        if (ids != node.Metadata.Annotations?.GetValueOrDefault(NodeIds))
        {
            await PatchAsync("annotations", new JsonObject { [NodeIds] = ids }, cancellationToken);
        }

        // What an entry says of the node cannot be changed: it goes, and comes anew.
        if (before.FindAll(old => !entries.Exists(e => e.Name == old.Name && !IsSameNode(e, old))) is var lasting && lasting.Count < before.Count)
        {
            known = await WriteAsync(known, node, lasting, cancellationToken);
        }

        await WriteAsync(known, node, entries, cancellationToken);
    }

    private async Task<CSINode> WriteAsync(CSINode? known, Node node, List<CSINodeDriver> entries, CancellationToken cancellationToken)
    {
        var wanted = known?.Clone() ?? new CSINode { Metadata = new ObjectMeta { Name = nodeName } };
        wanted.Metadata.OwnerReferences = [new OwnerReference { ApiVersion = "v1", Kind = "Node", Name = nodeName, Uid = node.Metadata.Uid }];
        wanted.Spec = new CSINodeSpec { Drivers = entries };
        return known is null ? await client.CreateAsync(wanted, cancellationToken)
            : ModelJson.JsonEquals(known, wanted) ? known
            : await client.UpdateAsync(wanted, cancellationToken);
    }

    /// <summary>The node with the driver's labels; null, and an event, when it cannot have them: volumes would be made for another place.</summary>
    private async Task<Node?> TryLabelAsync(Node node, Driver driver, CancellationToken cancellationToken)
    {
        var labels = node.Metadata.Labels ?? [];
        var missing = (driver.Info.AccessibleTopology?.Segments ?? []).Where(s => labels.GetValueOrDefault(s.Key) != s.Value).ToList();
        string problem;
        if (missing.Find(s => labels.ContainsKey(s.Key)) is { Key: { } key, Value: var value })
        {
            problem = $"detected topology value collision: driver reported \"{key}\":\"{value}\" but existing label is \"{key}\":\"{labels[key]}\"";
        }
        else
        {
            try
            {
                return missing.Count == 0 ? node : await PatchAsync("labels", new JsonObject(missing.Select(s => KeyValuePair.Create(s.Key, (JsonNode?)s.Value))), cancellationToken);
            }
            catch (ApiException e) when (e.Reason is "Invalid" or "Forbidden")
            {
                problem = e.Message;
            }
        }

        events.OfNode(nodeName, "Warning", "CSIDriverNotAnnounced", DriverException.Shorten($"CSI driver {driver.Name} is omitted from the CSINode: {problem}"));
        return null;
    }

    private Task<Node> PatchAsync(string field, JsonObject values, CancellationToken cancellationToken) => client.PatchAsync<Node>(
        null, nodeName, Patch.Merge(Encoding.UTF8.GetBytes(new JsonObject { ["metadata"] = new JsonObject { [field] = values } }.ToJsonString())), null, cancellationToken);
}
