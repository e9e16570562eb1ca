using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Kubelet.NodeStatus;
using Trireme.Primitives;

namespace Trireme.Kubelet.Hollow;

/// <summary>Registers simulated nodes and keeps their Leases, but for those that are <see cref="WellKnownAnnotations.PoweredOff"/>.</summary>
internal sealed class HollowNodes(HollowOptions options, IApiClient client, ISharedInformer<Node> informer, ILoggerFactory loggers, TimeProvider time)
{
    private const int RenewalsAtOnce = 64;

    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, Machine> _machines = options.Nodes.DistinctBy(n => n.Name).Index().ToDictionary(n => n.Item.Name, n => new Machine(n.Index, n.Item.Zone));

    /// <summary>Whether a node is one of these, and has power.</summary>
    public bool IsOn(string name) => _machines.ContainsKey(name) && informer.Indexer.Get(null, name)?.IsPoweredOff() != true;

    /// <summary>Addresses from 10.98.0.1 on.</summary>
    public string AddressOf(string name)
    {
        Span<byte> bytes = stackalloc byte[4];
        BinaryPrimitives.WriteInt32BigEndian(bytes, 0x0A620001 + _machines[name].Number);
        return new IPAddress(bytes).ToString();
    }

    /// <param name="queue">Gets the nodes that have to report themselves: all at first, then those that were declared lost.</param>
    /// <param name="back">Is told of one that is ready again, or has power again.</param>
    public void Follow(WorkQueue<string> queue, Action<string> back)
    {
        _machines.Keys.ToList().ForEach(queue.Add);
        informer.AddEventHandler(new ResourceEventHandler<Node>(null, (before, node) =>
        {
            if (!IsOn(node.Metadata.Name!))
            {
                return;
            }

            if (!node.IsReady())
            {
                queue.Add(node.Metadata.Name!);
            }
            else if (!before.IsReady() || before.IsPoweredOff())
            {
                back(node.Metadata.Name!);
            }
        }));
    }

    public async Task SyncAsync(string name, CancellationToken cancellationToken)
    {
        var machine = _machines[name];
        var (known, isNew) = (informer.Indexer.Get(null, name), !machine.Registered.Task.IsCompleted);
        if (isNew && known is null)
        {
            var labels = new Dictionary<string, string>
            {
                [WellKnownLabels.Hostname] = name, [WellKnownLabels.OperatingSystem] = "linux", [WellKnownLabels.Architecture] = "amd64", [WellKnownLabels.Simulated] = "true",
            };
            if (machine.Zone is not null)
            {
                labels[WellKnownLabels.Zone] = machine.Zone;
            }

            await client.CreateAsync(new Node { Metadata = new ObjectMeta { Name = name, Labels = labels }, Status = StatusOf(name, null, time.GetUtcNow()) }, cancellationToken);
        }
        else if (known?.IsPoweredOff() != true && (isNew || known?.IsReady() == false) && await client.FindAsync<Node>(null, name, cancellationToken) is { } node)
        {
            node.Status = StatusOf(name, node.Status, time.GetUtcNow());
            await client.UpdateStatusAsync(node, cancellationToken);
        }

        machine.Registered.TrySetResult();
    }

    /// <summary>Leases of all nodes, spread over the interval.</summary>
    public async Task BeatAsync(CancellationToken cancellationToken)
    {
        // After a stall thousands are due. Sent at once they would open connections and run out of time, again and again.
        using var turns = new SemaphoreSlim(RenewalsAtOnce);
        await Task.WhenAll(_machines.Select(async machine =>
        {
            await machine.Value.Registered.Task.WaitAsync(cancellationToken);
            await Task.Delay(options.LeaseRenewInterval * machine.Value.Number / _machines.Count, time, cancellationToken);
            var lease = new NodeLease(client, machine.Key, options.LeaseRenewInterval, options.LeaseDuration, time, loggers.CreateLogger<NodeLease>());
            while (true)
            {
                await Task.Delay(IsOn(machine.Key) && await RenewAsync(lease) ? options.LeaseRenewInterval : s_retry, time, cancellationToken);
            }
        }));

        async Task<bool> RenewAsync(NodeLease lease)
        {
            await turns.WaitAsync(cancellationToken);
            try
            {
                return await lease.TryRenewAsync(cancellationToken);
            }
            finally
            {
                turns.Release();
            }
        }
    }

    private Api.Models.Core.V1.NodeStatus StatusOf(string name, Api.Models.Core.V1.NodeStatus? old, DateTimeOffset now)
    {
        var resources = new Dictionary<string, Quantity>
        {
            [ResourceName.Cpu] = options.Cpu.ToString(CultureInfo.InvariantCulture),
            [ResourceName.Memory] = options.Memory,
            [ResourceName.EphemeralStorage] = "100Gi",
            [ResourceName.Pods] = options.MaxPods.ToString(CultureInfo.InvariantCulture),
        };
        NodeCondition Condition(string type, bool value, string reason) => new()
        {
            Type = type,
            Status = value ? "True" : "False",
            Reason = reason,
            Message = "hollow kubelet: nothing runs on this node",
            LastHeartbeatTime = now,
            LastTransitionTime = old?.Conditions?.FirstOrDefault(c => c.Type == type && c.Status == (value ? "True" : "False"))?.LastTransitionTime ?? now,
        };
        return new Api.Models.Core.V1.NodeStatus
        {
            Capacity = resources,
            Allocatable = resources,
            Addresses = [new NodeAddress { Type = NodeAddressType.InternalIP, Address = AddressOf(name) }, new NodeAddress { Type = NodeAddressType.Hostname, Address = name }],
            DaemonEndpoints = new NodeDaemonEndpoints { KubeletEndpoint = new DaemonEndpoint { Port = Ports.Kubelet } },
            NodeInfo = new NodeSystemInfo
            {
                MachineID = name, SystemUUID = name, BootID = name, KernelVersion = "hollow", OsImage = "hollow", ContainerRuntimeVersion = "hollow://1.0.0",
                KubeletVersion = options.EmulatedVersion.Full, KubeProxyVersion = "", OperatingSystem = "linux", Architecture = "amd64",
            },
            Conditions =
            [
                Condition(NodeConditionType.MemoryPressure, false, "KubeletHasSufficientMemory"),
                Condition(NodeConditionType.DiskPressure, false, "KubeletHasNoDiskPressure"),
                Condition(NodeConditionType.PIDPressure, false, "KubeletHasSufficientPID"),
                Condition(NodeConditionType.Ready, true, "KubeletReady"),
            ],
        };
    }

    private sealed record Machine(int Number, string? Zone)
    {
        public TaskCompletionSource Registered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
