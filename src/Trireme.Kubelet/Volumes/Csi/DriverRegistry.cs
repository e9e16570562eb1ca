using System.Text.RegularExpressions;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>The CSI drivers that have registered on this node.</summary>
internal sealed partial class DriverRegistry
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    // Some drivers ask their cloud what the node is.
    private static readonly TimeSpan s_infoTimeout = TimeSpan.FromMinutes(1);

    private readonly KubeletPaths _paths;
    private readonly PluginWatcher _watcher;
    private readonly Lock _lock = new();
    private readonly Dictionary<PluginOffer, Driver> _drivers = [];

    public DriverRegistry(KubeletPaths paths, PluginWatcher watcher)
    {
        (_paths, _watcher) = (paths, watcher);
        watcher.Handlers["CSIPlugin"] = AcceptAsync;
        watcher.Settled += () => Changed?.Invoke();
    }

    /// <summary>Called when a driver has come, gone or changed, and when <see cref="IsSettled"/> turns true.</summary>
    public Action? Changed { get; set; }

    /// <inheritdoc cref="PluginWatcher.IsSettled"/>
    public bool IsSettled => _watcher.IsSettled;

    /// <summary>The newest instance of each driver, ordered by name.</summary>
    public IReadOnlyList<Driver> Drivers
    {
        get
        {
            lock (_lock)
            {
                return
                [
                    .. _drivers
                        .OrderByDescending(p => p.Key.Created)
                        .Select(p => p.Value)
                        .DistinctBy(d => d.Name)
                        .OrderBy(d => d.Name, StringComparer.Ordinal),
                ];
            }
        }
    }

    /// <exception cref="VolumeException">No such driver has registered.</exception>
    public Driver Get(string name) =>
        Drivers.FirstOrDefault(d => d.Name == name)
        ?? throw new VolumeException($"driver name {name} not found in the list of registered CSI drivers");

    /// <summary>Asks a driver again how many volumes the node can take.</summary>
    /// <exception cref="DriverException">It does not say.</exception>
    public async Task RecountAsync(Driver driver, CancellationToken cancellationToken)
    {
        var info = driver.Info.Clone();
        info.MaxVolumesPerNode = (
            await driver.CallAsync((d, o) => d.NodeGetInfoAsync(new Nothing(), o), cancellationToken, s_timeout)
        ).MaxVolumesPerNode;
        lock (_lock)
        {
            if (_drivers.Keys.FirstOrDefault(offer => offer.Socket == driver.Socket) is { } registered)
            {
                _drivers[registered] = driver with { Info = info };
            }
        }
    }

    [GeneratedRegex(@"^[a-zA-Z0-9]([-.a-zA-Z0-9]{0,61}[a-zA-Z0-9])?\z")]
    private static partial Regex DriverName();

    private async Task<PluginSession> AcceptAsync(PluginOffer offer, CancellationToken cancellationToken)
    {
        if (!DriverName().IsMatch(offer.Name))
        {
            throw new IOException($"\"{offer.Name}\" is not a valid CSI driver name");
        }

        if (!offer.Versions.Any(v => v.TrimStart('v').Split('.')[0] == "1"))
        {
            throw new IOException($"CSI driver {offer.Name} does not support CSI 1.x");
        }

        var driver = new Driver(offer.Name, offer.Socket, RootOf(offer.Endpoint));
        var info = await driver.CallAsync(
            (d, o) => d.NodeGetInfoAsync(new Nothing(), o),
            cancellationToken,
            s_infoTimeout
        );
        if (info.NodeId.Length is 0 or > 256)
        {
            throw new IOException($"the node id of CSI driver {offer.Name} must have 1 to 256 characters");
        }

        var answer = await driver.CallAsync(
            (d, o) => d.NodeGetCapabilitiesAsync(new Nothing(), o),
            cancellationToken,
            s_timeout
        );
        var abilities = answer.Capabilities.Select(c => c.Rpc?.Type ?? Ability.Unknown).ToHashSet();
        return stop => KeepAsync(offer, driver with { Info = info, Abilities = abilities }, stop);
    }

    // A driver that was told where the kubelet's directory really is has it mounted under that name.
    private string RootOf(string endpoint)
    {
        if (endpoint.StartsWith(_paths.Root + "/", StringComparison.Ordinal))
        {
            return _paths.Root;
        }

        var told = endpoint.IndexOf("/plugins", StringComparison.Ordinal) is > 0 and var end ? endpoint[..end] : null;
        return told is not null && MountPoints.RealPath(told) == _paths.Root ? told : KubeletPaths.UsualRoot;
    }

    private async Task KeepAsync(PluginOffer offer, Driver driver, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _drivers[offer] = driver;
        }

        Changed?.Invoke();
        await new TaskCompletionSource()
            .Task.WaitAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
        {
            _drivers.Remove(offer);
        }

        Changed?.Invoke();
    }
}
