using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Containers;

/// <summary>Compares what a container shall have with what it runs with.</summary>
internal static class ActualResources
{
    /// <summary>Whether a running container has what its spec says. Amounts that the kernel cannot tell apart are the same.</summary>
    /// <remarks>A runtime that does not tell counts as one that did as it was told.</remarks>
    public static bool AreApplied(Container container, RuntimeContainer running) =>
        running.Status.Resources?.Linux is not { } linux || PodQos.CgroupOf(container) == Settings(linux);

    /// <summary>Whether a resource has changed since the container was made for which its policy wants a new one.</summary>
    public static bool NeedRestart(Container container, RuntimeContainer running)
    {
        if (container.ResizePolicy?.Exists(p => p.RestartPolicy == ResourceResizeRestartPolicy.RestartContainer) != true
            || !running.Status.Annotations.TryGetValue(RuntimeLabels.Resources, out var json))
        {
            return false;
        }

        var made = ModelJson.Read<ResourceRequirements>(System.Text.Encoding.UTF8.GetBytes(json));
        return container.ResizePolicy.Exists(p => p.RestartPolicy == ResourceResizeRestartPolicy.RestartContainer
            && (PodResources.Amount(made.Requests, p.ResourceName!) != PodResources.Amount(container.Resources?.Requests, p.ResourceName!)
                || PodResources.Amount(made.Limits, p.ResourceName!) != PodResources.Amount(container.Resources?.Limits, p.ResourceName!)));
    }

    /// <summary>What the status of a container says that it has: its spec's amounts, but of a running one those that are not applied yet as they are.</summary>
    public static ResourceRequirements Of(Container container, RuntimeContainer? latest)
    {
        var wanted = new ResourceRequirements { Requests = Copy(container.Resources?.Requests), Limits = Copy(container.Resources?.Limits), Claims = container.Resources?.Claims };
        if (latest is not { IsRunning: true, Status.Resources.Linux: { } linux } || AreApplied(container, latest))
        {
            return wanted;
        }

        var (shall, has) = (PodQos.CgroupOf(container), Settings(linux));
        if (shall.CpuShares != has.CpuShares)
        {
            wanted.Requests = With(wanted.Requests, ResourceName.Cpu, has.CpuShares <= PodQos.MinShares ? (Quantity?)null : Cores(decimal.Ceiling(has.CpuShares * 1000m / 1024)));
        }

        if (shall.CpuQuota != has.CpuQuota)
        {
            wanted.Limits = With(wanted.Limits, ResourceName.Cpu, has.CpuQuota == 0 ? (Quantity?)null : Cores(has.CpuQuota * 1000m / PodQos.CpuPeriod));
        }

        if (shall.MemoryLimit != has.MemoryLimit)
        {
            wanted.Limits = With(wanted.Limits, ResourceName.Memory, has.MemoryLimit == 0 ? (Quantity?)null : Quantity.Of(has.MemoryLimit, QuantityFormat.BinarySI));
        }

        return wanted;
    }

    private static CgroupResources Settings(Cri.V1.LinuxContainerResources linux) =>
        new(Math.Max(linux.CpuShares, PodQos.MinShares), Math.Max(linux.CpuQuota, 0), Math.Max(linux.MemoryLimitInBytes, 0));

    private static Quantity Cores(decimal thousandths) => Quantity.Of(thousandths / 1000);

    private static Dictionary<string, Quantity>? Copy(Dictionary<string, Quantity>? amounts) => amounts is { Count: > 0 } ? new(amounts) : null;

    private static Dictionary<string, Quantity>? With(Dictionary<string, Quantity>? amounts, string name, Quantity? amount)
    {
        amounts ??= [];
        amounts.Remove(name);
        if (amount is { } value)
        {
            amounts[name] = value;
        }

        return amounts.Count > 0 ? amounts : null;
    }
}
