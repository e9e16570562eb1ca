using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>The place where a kubelet's parts for CSI drivers are put together; <see cref="CsiVolumes"/> tells the story.</summary>
internal sealed class CsiHost : IAsyncDisposable
{
    private readonly Turns _turns = new();
    private readonly DriverAnnouncer _announcer;

    public CsiHost(string nodeName, KubeletPaths paths, PluginWatcher watcher, IApiClient client, PodObjects objects, IEventRecorder events, TimeProvider time, ILoggerFactory loggers)
    {
        // Drivers' manifests demand that these are there.
        Directory.CreateDirectory(paths.PluginRegistry);
        Directory.CreateDirectory(paths.Plugins);
        var publications = new Publications(paths, loggers.CreateLogger<Publications>());
        var settings = new DriverSettings(client, new CheckpointStore(paths.Checkpoints));
        var requests = new DriverRequests(objects);
        Drivers = new DriverRegistry(paths, watcher);
        Attachments = new Attachments(nodeName, publications, client, time);
        Upkeep = new VolumeUpkeep(
            Drivers, settings, requests, new VolumeExpansion(nodeName, requests, client, events, time), publications, _turns, events, time, loggers.CreateLogger<VolumeUpkeep>());
        Volumes = new CsiVolumes(paths, Drivers, settings, requests, publications, Attachments, _turns, Upkeep) { Lost = new(publications, time) };
        _announcer = new DriverAnnouncer(nodeName, Drivers, settings, client, events, time, loggers.CreateLogger<DriverAnnouncer>());
        Drivers.Changed = () =>
        {
            _announcer.Wake();
            Volumes.OnDriversChanged();
        };
    }

    public DriverRegistry Drivers { get; }

    public Attachments Attachments { get; }

    public VolumeUpkeep Upkeep { get; }

    public CsiVolumes Volumes { get; }

    public Task RunAsync(CancellationToken cancellationToken) => Loops.RunTogetherAsync(
        cancellationToken, _announcer.RunAsync, Upkeep.RunAsync, stop => Volumes.Lost.RunAsync(uid => Volumes.Wake?.Invoke(uid), stop));

    /// <summary>Gives up the calls that are under way; volumes stay as they are.</summary>
    public ValueTask DisposeAsync() => _turns.DisposeAsync();
}
