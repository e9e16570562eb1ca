using Grpc.Core;
using Trireme.Kubelet.Devices.Wire;
using Trireme.Kubelet.Plugins;
using Stub = Trireme.Kubelet.Devices.Wire.DevicePlugin.DevicePluginClient;

namespace Trireme.Kubelet.Devices;

/// <summary>One instance of a device plugin. A failed call throws an <see cref="IOException"/>.</summary>
internal sealed class DevicePluginClient(PluginOffer offer)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    // Allocate may program an FPGA or partition a GPU.
    private static readonly TimeSpan s_allocateTimeout = TimeSpan.FromMinutes(2);

    public string Resource => offer.Name;

    public DateTime Created => offer.Created;

    public PluginOptions Options { get; private set; } = new();

    /// <summary>The latest device list, by ID.</summary>
    public Dictionary<string, PluginDevice> Devices { get; private set; } = [];

    public IEnumerable<PluginDevice> Healthy => Devices.Values.Where(device => device.Health == "Healthy");

    public async Task ReadOptionsAsync(CancellationToken cancellationToken) =>
        Options = await CallAsync(
            (stub, call) => stub.GetDevicePluginOptionsAsync(new(), call),
            s_timeout,
            cancellationToken
        );

    /// <summary>Follows the device list until the plugin stops.</summary>
    public Task WatchAsync(Action changed, CancellationToken cancellationToken)
    {
        DeviceList? last = null;
        return offer.Socket.WatchAsync(
            (channel, call) => new Stub(channel).ListAndWatch(new(), call),
            Receive,
            cancellationToken
        );

        void Receive(DeviceList list)
        {
            // Some plugins resend the same list every few seconds.
            if (!list.Equals(last))
            {
                last = list;
                Devices = list.Devices.DistinctBy(device => device.Id).ToDictionary(device => device.Id);
                changed();
            }
        }
    }

    /// <summary>The devices that the plugin prefers. They are only a hint, and may be invalid.</summary>
    public async Task<IEnumerable<string>> PreferAsync(DeviceChoice choice, CancellationToken cancellationToken)
    {
        if (!Options.HasPreference)
        {
            return [];
        }

        var response = await CallAsync(
            (stub, call) => stub.GetPreferredAllocationAsync(new() { Containers = { choice } }, call),
            s_timeout,
            cancellationToken
        );
        return response.Containers.SelectMany(set => set.Ids);
    }

    public async Task<ContainerEdits> AllocateAsync(IEnumerable<string> ids, CancellationToken cancellationToken)
    {
        var request = new DeviceSets { Containers = { new DeviceSet { Ids = { ids } } } };
        var response = await CallAsync(
            (stub, call) => stub.AllocateAsync(request, call),
            s_allocateTimeout,
            cancellationToken
        );
        return response.Containers.FirstOrDefault()
            ?? throw new IOException($"the device plugin for {Resource} returned an empty allocation");
    }

    public Task PreStartAsync(IEnumerable<string> ids, CancellationToken cancellationToken) =>
        CallAsync(
            (stub, call) => stub.PreStartContainerAsync(new() { Ids = { ids } }, call),
            s_timeout,
            cancellationToken
        );

    private async Task<T> CallAsync<T>(
        Func<Stub, CallOptions, AsyncUnaryCall<T>> method,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await offer.Socket.CallAsync(
                (channel, call) => method(new Stub(channel), call),
                timeout,
                cancellationToken
            );
        }
        catch (DriverException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException($"the device plugin for {Resource} failed: {e.Message}", e);
        }
    }
}
