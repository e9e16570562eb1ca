using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Looks after volumes that are ready: publishes them again where the driver wants that, enlarges them, and asks how full and how well they are.</summary>
/// <remarks>Apart from the pods' own tasks: containers are restarted at once while their volume's driver hangs.</remarks>
internal sealed class VolumeUpkeep(
    DriverRegistry drivers, DriverSettings settings, DriverRequests requests, VolumeExpansion expansion, Publications publications, Turns turns,
    IEventRecorder events, TimeProvider time, ILogger<VolumeUpkeep> logger)
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<(string PodUid, string Name), Kept> _kept = new();

    /// <summary>For each claim what its driver said last: bytes in all, used and free, then files likewise.</summary>
    public IEnumerable<(NamespacedName Claim, long[] Figures)> Usage =>
        _kept.Values.Where(k => k is { Volume.Claim: not null, Figures: not null }).Select(k => (k.Volume.Claim!.Value, k.Figures!));

    /// <summary>Describes the volumes that their drivers last called abnormal.</summary>
    public IEnumerable<string> Abnormal => _kept.Values.Select(k => k.Abnormal).OfType<string>();

    public void Add(PodVolume volume) => _kept.GetOrAdd((volume.Pod.Uid(), volume.Name), _ => new Kept { Volume = volume }).Volume = volume;

    public void Remove(string podUid)
    {
        foreach (var key in _kept.Keys.Where(k => k.PodUid == podUid))
        {
            _kept.TryRemove(key, out _);
        }
    }

    /// <summary>Begins a round now and then, until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => Loops.EveryAsync(
        s_period,
        time,
        stop =>
        {
            _ = LookAsync(stop);
            return Task.CompletedTask;
        },
        cancellationToken);

    /// <summary>One round, over the volumes whose last one has ended. It does not fail.</summary>
    public Task LookAsync(CancellationToken cancellationToken)
    {
        var specs = new Dictionary<string, Task<CSIDriverSpec>>(StringComparer.Ordinal);
        var begun = new List<Task>();
        var registered = drivers.Drivers;
        foreach (var kept in _kept.Values.Where(k => k.Round.IsCompleted))
        {
            if (registered.FirstOrDefault(d => d.Name == kept.Volume.Id.Driver) is { } driver)
            {
                var spec = specs.GetValueOrDefault(driver.Name) ?? (specs[driver.Name] = settings.OfAsync(driver, cancellationToken));
                begun.Add(kept.Round = TryAsync(kept.Volume, () => turns.TakeAsync(kept.Volume.Id.UniqueName, stop => LookAsync(kept, driver, spec, stop), cancellationToken)));
            }
        }

        return Task.WhenAll(begun);
    }

    /// <summary>Enlarges a published volume if its claim waits for that; in the volume's turn. It does not fail: the next round tries again.</summary>
    public Task ExpandAsync(PodVolume volume, Publication publication, Driver driver, CancellationToken cancellationToken) =>
        volume.Claim is null || volume.IsReadOnly || !driver.Abilities.Contains(Ability.ExpandVolume) ? Task.CompletedTask : TryAsync(volume, async () =>
        {
            var kept = _kept.GetValueOrDefault((publication.PodUid, publication.Name));
            var size = await expansion.ExpandAsync(volume, publication, driver, kept?.Size ?? VolumeExpansion.SizeOf(volume.Persistent?.Capacity), cancellationToken);
            kept?.Size = size;
        });

    private async Task LookAsync(Kept kept, Driver driver, Task<CSIDriverSpec> spec, CancellationToken cancellationToken)
    {
        var volume = kept.Volume;
        if (publications.Find(volume.Pod.Uid(), volume.Name) is not { } publication || !publications.IsReady(publication))
        {
            return;
        }

        await TryAsync(volume, async () => await RepublishAsync(volume, publication, driver, await spec, cancellationToken));
        await ExpandAsync(volume, publication, driver, cancellationToken);
        if (driver.Abilities.Contains(Ability.GetVolumeStats))
        {
            var request = new NodeGetVolumeStatsRequest { VolumeId = publication.Handle, VolumePath = driver.PathOf(publication.Target), StagingTargetPath = driver.PathOf(publication.Staging) };
            var stats = await driver.CallAsync((d, o) => d.NodeGetVolumeStatsAsync(request, o), cancellationToken);
            var (bytes, files) = (stats.Usage.FirstOrDefault(u => u.Unit == UsageUnit.Bytes), stats.Usage.FirstOrDefault(u => u.Unit == UsageUnit.Inodes));
            kept.Figures = bytes is null ? null : files is null ? [bytes.Total, bytes.Used, bytes.Available] : [bytes.Total, bytes.Used, bytes.Available, files.Total, files.Used, files.Available];
            WarnIfFilling(kept, bytes, files);
            kept.Abnormal = driver.Abilities.Contains(Ability.VolumeCondition) && stats.VolumeCondition is { Abnormal: true } condition
                ? $"Volume {volume.Name}: {DriverException.Shorten(condition.Message)}"
                : null;
            if (kept.Abnormal is { } message)
            {
                events.Event(volume.Pod, "Warning", "VolumeConditionAbnormal", message);
            }
        }
    }

    private void WarnIfFilling(Kept kept, VolumeUsage? bytes, VolumeUsage? files)
    {
        if (kept.Volume is { IsReadOnly: false, Claim.Name: var claim })
        {
            (kept.Filling ??= new(events, time)).Observe(kept.Volume.Pod, claim, OccupancyOf(bytes), OccupancyOf(files));
        }
    }

    // CSI requires only the total. What is available also leaves out the blocks that are reserved for root.
    private static Occupancy OccupancyOf(VolumeUsage? usage) =>
        usage is { Total: > 0 } ? new(usage.Used, usage.Available > 0 ? usage.Available : Math.Max(0, usage.Total - usage.Used)) : default;

    private async Task RepublishAsync(PodVolume volume, Publication publication, Driver driver, CSIDriverSpec spec, CancellationToken cancellationToken)
    {
        if (spec.RequiresRepublish != true)
        {
            return;
        }

        try
        {
            var request = await requests.PublishAsync(volume, publication, driver, spec, cancellationToken);
            await driver.CallAsync((d, o) => d.NodePublishVolumeAsync(request, o), cancellationToken);
        }
        catch (Exception e) when (e is DriverException or VolumeException && !cancellationToken.IsCancellationRequested)
        {
            events.Event(volume.Pod, "Warning", "FailedMount", $"MountVolume.SetUp failed for volume \"{volume.Name}\" : {e.Message}");
        }
    }

    private async Task TryAsync(PodVolume volume, Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception e)
        {
            var level = e is DriverException or ApiUnavailableException or ApiException { IsConflict: true } or OperationCanceledException ? LogLevel.Debug : LogLevel.Warning;
            logger.Log(level, "Failed to reconcile volume {Volume} of pod {Pod}: {Error}", volume.Name, volume.Pod.Describe(), e.Message);
        }
    }

    private sealed class Kept
    {
        public required PodVolume Volume { get; set; }

        public Task Round { get; set; } = Task.CompletedTask;

        /// <summary>What it was last enlarged to.</summary>
        public Quantity? Size { get; set; }

        public long[]? Figures { get; set; }

        public string? Abnormal { get; set; }

        public FillingWatch? Filling { get; set; }
    }
}
