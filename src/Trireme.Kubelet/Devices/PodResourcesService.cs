using Grpc.Core;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Devices.Claims;
using Trireme.Kubelet.Devices.Wire;

namespace Trireme.Kubelet.Devices;

/// <summary>The pod resources API, which tells exporters and CNI plugins which container has which device.</summary>
internal sealed class PodResourcesService(
    Func<IEnumerable<Pod>> activePods,
    DevicePluginRegistry plugins,
    DeviceAllocator allocator,
    ClaimManager claims
) : PodResourcesLister.PodResourcesListerBase
{
    public override Task<PodDevicesList> List(Empty request, ServerCallContext context) =>
        Task.FromResult(new PodDevicesList { Pods = { activePods().Select(Describe) } });

    public override Task<PodDevicesResponse> Get(PodName request, ServerCallContext context)
    {
        var pod = activePods().FirstOrDefault(pod => pod.Name() == request.Name && pod.Namespace() == request.Namespace)
            ?? throw new RpcException(
                new(StatusCode.NotFound, $"pod {request.Name} in namespace {request.Namespace} not found")
            );
        return Task.FromResult(new PodDevicesResponse { Pod = Describe(pod) });
    }

    public override Task<AllocatableDevices> GetAllocatableResources(Empty request, ServerCallContext context)
    {
        var devices =
            from plugin in plugins.Plugins
            from device in plugin.Healthy
            select new ResourceDevices
            {
                Resource = plugin.Resource,
                Ids = { device.Id },
                Topology = device.Topology,
            };
        return Task.FromResult(new AllocatableDevices { Devices = { devices } });
    }

    private PodDevices Describe(Pod pod)
    {
        var described = new PodDevices { Name = pod.Name(), Namespace = pod.Namespace() };
        foreach (var container in pod.InitContainers().Where(c => c.IsSidecar()).Concat(pod.Containers()))
        {
            described.Containers.Add(
                new ContainerDevices
                {
                    Name = container.Name,
                    Devices = { allocator.Of(pod, container.Name).SelectMany(Describe) },
                    Claims = { claims.Of(pod, container.Name).Select(claim => Describe(claim, container.Name)) },
                }
            );
        }

        return described;
    }

    private static IEnumerable<ResourceDevices> Describe(DeviceAllocation allocation) =>
        allocation.Devices.Select(device => new ResourceDevices
        {
            Resource = allocation.Resource,
            Ids = { device.Key },
            Topology = device.Value is []
                ? null
                : new() { Nodes = { device.Value.Select(id => new NumaNode { Id = id }) } },
        });

    private static ClaimDevices Describe(ClaimRecord claim, string? container) =>
        new()
        {
            Name = claim.Name,
            Namespace = claim.Namespace,
            Devices = { claim.DevicesOf(container).Select(Describe) },
        };

    private static ClaimDevice Describe(PreparedDevice device)
    {
        var described = new ClaimDevice
        {
            Driver = device.Id.Driver,
            Pool = device.Id.Pool,
            Name = device.Id.Name,
            CdiDevices = { device.CdiIds.Select(id => new CdiDevice { Name = id }) },
        };
        if (device.ShareId.Length > 0)
        {
            described.ShareId = device.ShareId;
        }

        return described;
    }
}
