using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Devices;
using Trireme.Primitives;

namespace Trireme.Kubelet.NodeStatus;

/// <summary>Problems that a node's conditions show; null means that there is none.</summary>
internal readonly record struct KubeletConditions(string? NotReady, string? MemoryPressure, string? DiskPressure, string? PidPressure, NodeProblem? DiskFailure = null);

/// <summary>Composes what the kubelet says of its node.</summary>
internal sealed class NodeStatusBuilder(KubeletOptions options, Machine machine, NodeAllocatable? budget = null)
{
    private readonly NodeAddresses _addresses = new(options.NodeIP ?? Machine.DefaultIP(), options.SecondNodeIP, InterfaceAddress.All);
    private long _diskBytes;

    /// <summary>The node's addresses: where servers reach it.</summary>
    public IReadOnlyList<string> HostIPs => _addresses.Known;

    public HugePages? HugePages { get; init; }

    public DevicePluginRegistry? DevicePlugins { get; set; }

    public bool IsOfThisBoot(Api.Models.Core.V1.NodeStatus? status) => status?.NodeInfo?.BootID == machine.BootId;

    public IReadOnlyDictionary<string, Quantity> Capacity() =>
        Resources(machine.MilliCpu, machine.MemoryBytes, DiskBytes()).Concat(HugePages?.Capacity ?? []).ToDictionary();

    /// <summary>What pods may use: capacity without the reservation and what eviction keeps free.</summary>
    public IReadOnlyDictionary<string, Quantity> Allocatable()
    {
        var (memory, disk) = (machine.MemoryBytes, DiskBytes());
        var pods = budget?.Current() ?? machine.Capacity with { MemoryBytes = Math.Max(0, memory - options.Reserved(EvictionSignal.MemoryAvailable, memory)) };
        return Resources(pods.MilliCpu, pods.MemoryBytes, Math.Max(0, disk - options.Reserved(EvictionSignal.NodeFsAvailable, disk)))
            .Concat(HugePages?.Allocatable ?? [])
            .Concat(DevicePlugins?.Allocatable ?? [])
            .ToDictionary();
    }

    /// <summary>Labels that every node carries, with those of the options.</summary>
    public Dictionary<string, string> Labels()
    {
        var labels = new Dictionary<string, string>(options.NodeLabels, StringComparer.Ordinal)
        {
            [WellKnownLabels.Hostname] = options.NodeName,
            [WellKnownLabels.OperatingSystem] = "linux",
            [WellKnownLabels.Architecture] = machine.Architecture,
            ["beta.kubernetes.io/os"] = "linux",
            ["beta.kubernetes.io/arch"] = machine.Architecture,
        };
        return labels;
    }

    /// <summary>The node as it registers.</summary>
    public Node NewNode() => new()
    {
        Metadata = new() { Name = options.NodeName, Labels = Labels() },
        Spec = new NodeSpec { Taints = options.RegisterWithTaints.Count > 0 ? [.. options.RegisterWithTaints] : null },
    };

    /// <param name="old">The status before: conditions of others and transition times go on from it.</param>
    /// <param name="problems">What is wrong.</param>
    /// <param name="runtimeVersion">Name and version of the container runtime.</param>
    /// <param name="images">Images on the machine.</param>
    /// <param name="now">Time of the heartbeat.</param>
    public Api.Models.Core.V1.NodeStatus Build(
        Api.Models.Core.V1.NodeStatus? old, KubeletConditions problems, string runtimeVersion, List<ContainerImage>? images, DateTimeOffset now)
    {
        // Resources with a domain in their names are advertised by others: device agents, or an administrator's patch of the capacity.
        var foreign = (old?.Capacity ?? []).Where(r => r.Key.Contains('/', StringComparison.Ordinal)).ToList();
        var status = new Api.Models.Core.V1.NodeStatus
        {
            Capacity = new Dictionary<string, Quantity>([.. Capacity(), .. foreign]),
            Allocatable = Allocatable().UnionBy(foreign, resource => resource.Key).ToDictionary(),
            Phase = old?.Phase,
            Addresses =
            [
                .. _addresses.Look().Select(ip => new NodeAddress { Type = NodeAddressType.InternalIP, Address = ip }),
                .. options.ExternalIP is { } external ? [new NodeAddress { Type = NodeAddressType.ExternalIP, Address = external }] : Array.Empty<NodeAddress>(),
                new NodeAddress { Type = NodeAddressType.Hostname, Address = options.NodeName },
            ],
            DaemonEndpoints = new NodeDaemonEndpoints { KubeletEndpoint = new DaemonEndpoint { Port = options.Port } },
            NodeInfo = new NodeSystemInfo
            {
                MachineID = machine.MachineId,
                SystemUUID = machine.SystemUuid,
                BootID = machine.BootId,
                KernelVersion = machine.KernelVersion,
                OsImage = machine.OsImage,
                ContainerRuntimeVersion = runtimeVersion,
                KubeletVersion = ProductVersion.Full,
                KubeProxyVersion = "",
                OperatingSystem = "linux",
                Architecture = machine.Architecture,
                Swap = Machine.SwapBytes is > 0 and var swap ? new NodeSwapStatus { Capacity = swap } : null,
            },
            Images = images ?? old?.Images,
            VolumesAttached = old?.VolumesAttached,
            Config = old?.Config,
            DeclaredFeatures = DeclaredFeatures.Of(options),
        };
        DevicePlugins?.Advertise(status);
        status.Conditions =
        [
            Condition(old, NodeConditionType.MemoryPressure, problems.MemoryPressure, now, "KubeletHasInsufficientMemory", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
            Condition(old, NodeConditionType.DiskPressure, problems.DiskPressure, now, "KubeletHasDiskPressure", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
            Condition(old, NodeConditionType.PIDPressure, problems.PidPressure, now, "KubeletHasInsufficientPID", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
            .. (old?.Conditions ?? []).Where(c => !IsOwned(c.Type)),
            Ready(old, problems, now),
        ];
        return status;
    }

    /// <summary>The status in a form for comparisons: without heartbeat times, and with quantities as plain numbers.</summary>
    public static Api.Models.Core.V1.NodeStatus WithoutHeartbeat(Api.Models.Core.V1.NodeStatus status)
    {
        var copy = Api.Models.ModelJson.Clone(status);
        foreach (var condition in copy.Conditions ?? [])
        {
            condition.LastHeartbeatTime = null;
        }

        (copy.Capacity, copy.Allocatable) = (Amounts(copy.Capacity), Amounts(copy.Allocatable));
        return copy;

        // The API server stores 8388608Ki as 8Gi, and other writers change the order.
        static Dictionary<string, Quantity>? Amounts(Dictionary<string, Quantity>? resources) => resources?
            .OrderBy(r => r.Key, StringComparer.Ordinal)
            .ToDictionary(r => r.Key, r => Quantity.TryParse(r.Value.ToString(), out var amount) ? new Quantity(amount.ToString("G29", CultureInfo.InvariantCulture)) : r.Value);
    }

    // A failed disk keeps its last size, so that the failure can be reported.
    private long DiskBytes()
    {
        try
        {
            return _diskBytes = machine.Disk.TotalBytes;
        }
        catch (IOException) when (_diskBytes > 0)
        {
            return _diskBytes;
        }
    }

    private static bool IsOwned(string? type) =>
        type is NodeConditionType.Ready or NodeConditionType.MemoryPressure or NodeConditionType.DiskPressure or NodeConditionType.PIDPressure;

    private static NodeCondition Ready(Api.Models.Core.V1.NodeStatus? old, KubeletConditions problems, DateTimeOffset now)
    {
        var condition = Condition(old, NodeConditionType.Ready, null, now, "", "KubeletReady", "kubelet is posting ready status");
        (condition.Status, condition.Reason, condition.Message) = problems switch
        {
            { DiskFailure: { } disk } => (ConditionStatus.False, $"Disk{disk.Reason}", disk.Message),
            { NotReady: { } problem } => (ConditionStatus.False, "KubeletNotReady", problem),
            _ => (ConditionStatus.True, "KubeletReady", "kubelet is posting ready status"),
        };
        condition.LastTransitionTime = Transition(old, condition, now);
        return condition;
    }

    private static NodeCondition Condition(
        Api.Models.Core.V1.NodeStatus? old, string type, string? problem, DateTimeOffset now, string badReason, string goodReason, string goodMessage)
    {
        var condition = new NodeCondition
        {
            Type = type,
            Status = problem is null ? ConditionStatus.False : ConditionStatus.True,
            Reason = problem is null ? goodReason : badReason,
            Message = problem ?? goodMessage,
            LastHeartbeatTime = now,
        };
        condition.LastTransitionTime = Transition(old, condition, now);
        return condition;
    }

    private static DateTimeOffset Transition(Api.Models.Core.V1.NodeStatus? old, NodeCondition condition, DateTimeOffset now) =>
        old?.Conditions?.FirstOrDefault(c => c.Type == condition.Type) is { } before && before.Status == condition.Status
            ? before.LastTransitionTime ?? now
            : now;

    private Dictionary<string, Quantity> Resources(long milliCpu, long memory, long disk) => new(StringComparer.Ordinal)
    {
        [ResourceName.Cpu] = milliCpu % 1000 == 0
            ? (milliCpu / 1000).ToString(CultureInfo.InvariantCulture)
            : milliCpu.ToString(CultureInfo.InvariantCulture) + "m",
        [ResourceName.Memory] = (memory / 1024).ToString(CultureInfo.InvariantCulture) + "Ki",
        [ResourceName.EphemeralStorage] = (disk / 1024).ToString(CultureInfo.InvariantCulture) + "Ki",
        [ResourceName.Pods] = options.MaxPods.ToString(CultureInfo.InvariantCulture),
    };
}
