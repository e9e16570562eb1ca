using System.Threading.Channels;
using Grpc.Core;
using Trireme.Kubelet.Devices.Wire;

namespace Trireme.Kubelet.Tests.Devices;

/// <summary>Has the devices a, b and c, and passes the allocated ones in the variable IDS.</summary>
internal sealed class FakeDevicePlugin : DevicePlugin.DevicePluginBase
{
    private readonly Channel<string> _unhealthy = Channel.CreateUnbounded<string>();

    public string[] Preferred { get; init; } = [];

    public bool NeedsPreStart { get; init; }

    public string Unhealthy { get; init; } = "";

    public List<string> Calls { get; } = [];

    public void Fail(string id) => _unhealthy.Writer.TryWrite(id);

    public override Task<PluginOptions> GetDevicePluginOptions(Empty request, ServerCallContext context) =>
        Task.FromResult(new PluginOptions { HasPreference = Preferred.Length > 0, NeedsPreStart = NeedsPreStart });

    public override async Task ListAndWatch(
        Empty request,
        IServerStreamWriter<DeviceList> responseStream,
        ServerCallContext context
    )
    {
        string[] ids = ["a", "b", "c"];
        for (var broken = Unhealthy; ; broken = await _unhealthy.Reader.ReadAsync(context.CancellationToken))
        {
            var devices = ids.Select(id => new PluginDevice
            {
                Id = id,
                Health = id == broken ? "Unhealthy" : "Healthy",
                Topology = new() { Nodes = { new NumaNode { Id = 1 } } },
            });
            await responseStream.WriteAsync(new() { Devices = { devices } }, context.CancellationToken);
        }
    }

    public override Task<DeviceSets> GetPreferredAllocation(PreferenceRequest request, ServerCallContext context) =>
        Task.FromResult(new DeviceSets { Containers = { new DeviceSet { Ids = { Preferred } } } });

    public override Task<AllocateResponse> Allocate(DeviceSets request, ServerCallContext context)
    {
        var ids = string.Concat(request.Containers[0].Ids);
        Calls.Add($"allocate {ids}");
        var edits = new ContainerEdits
        {
            Envs = { ["IDS"] = ids, ["MODE"] = "plugin" },
            Annotations = { ["example.com/ids"] = ids },
            Mounts =
            {
                new HostMount
                {
                    ContainerPath = "/lib/gpu",
                    HostPath = "/opt/gpu",
                    ReadOnly = true,
                },
            },
            Devices =
            {
                new DeviceNode
                {
                    ContainerPath = "/dev/gpu",
                    HostPath = "/dev/null",
                    Permissions = "rw",
                },
            },
            CdiDevices = { new CdiDevice { Name = $"example.com/gpu={ids}" } },
        };
        return Task.FromResult(new AllocateResponse { Containers = { edits } });
    }

    public override Task<Empty> PreStartContainer(DeviceSet request, ServerCallContext context)
    {
        Calls.Add($"prestart {string.Concat(request.Ids)}");
        return Task.FromResult(new Empty());
    }
}
