using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>A volume that must be mounted again. Call <c>Release</c> once the pod's containers have stopped.</summary>
internal sealed record LostVolume(string Name, string Symptom, Func<CancellationToken, Task> Release)
{
    /// <summary>Whether the pod may have a successor elsewhere, so that it must stop at once.</summary>
    public bool MayBeFenced { get; init; }
}

/// <summary>A pod's mount of a volume. Pods that share the volume have the same <c>Name</c> for it.</summary>
internal sealed record WatchedVolume(Pod Pod, string Name, string Path, bool IsWritten)
{
    /// <summary>Null if a new mount cannot help, or would lose the data.</summary>
    public Func<CancellationToken, Task>? Unmount { get; init; }

    /// <summary>Its I/O errors mean that the server is away, and end when it returns.</summary>
    public bool IsNfs { get; init; }

    /// <summary>The path is a device that the pod uses without a file system.</summary>
    public bool IsBlock { get; init; }
}

/// <summary>Probes mounted volumes, and decides which of them to mount again.</summary>
internal sealed class VolumeHealth(IEventRecorder events, TimeProvider time)
{
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(10);

    private const int MaxListed = 20;
    private static readonly TimeSpan s_hungAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_firstBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxBackoff = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<(string PodUid, string Path), Mount> _mounts = new();
    private readonly Dictionary<string, (int Count, long At)> _remounts = [];

    public Action<string>? Wake { get; set; }

    /// <summary>Describes the volumes that their CSI drivers call abnormal.</summary>
    public Func<IEnumerable<string>> Abnormal { get; init; } = () => [];

    /// <summary>While it holds, nothing is mounted again.</summary>
    public Func<bool> IsPaused { get; init; } = () => false;

    /// <summary>Called at each sync of the pod, whose annotations may have changed.</summary>
    public void Add(WatchedVolume volume)
    {
        var key = (volume.Pod.Uid(), volume.Path);
        var mount = _mounts.GetOrAdd(key, _ => new(volume, new(volume.Path, new(Period, s_hungAfter), time)));
        mount.IsProtected = WorkloadPolicy.Of(volume.Pod).Interruption is not null;
    }

    /// <summary>Stops probing before an unmount, which a probe would keep busy.</summary>
    public void Suspend(string podUid) => Of(podUid).ForEach(mount => mount.IsSuspended = true);

    public void Remove(string podUid) =>
        Of(podUid).ForEach(mount => _mounts.TryRemove((podUid, mount.Volume.Path), out _));

    public IEnumerable<LostVolume> LostOf(string podUid) => Of(podUid).Select(mount => mount.Lost).OfType<LostVolume>();

    /// <summary>While one pod holds a failed file system, a new mount would get the same one.</summary>
    /// <exception cref="VolumeException">The pod must wait.</exception>
    public void EnsureReleased(string podUid, string name)
    {
        var mounts = _mounts.Values.Where(mount => mount.Volume.Name == name).ToList();
        if (mounts.Exists(m => m.Lost is not null) && !mounts.Exists(m => m.Volume.Pod.Uid() == podUid))
        {
            throw new VolumeException("the volume failed, and is mounted again once all its pods here have stopped");
        }
    }

    /// <summary>Runs one round, and returns what the node should report.</summary>
    public async Task<NodeProblem?> CheckAsync(CancellationToken cancellationToken)
    {
        var mounts = _mounts.Values.OrderBy(mount => mount.Volume.Name, StringComparer.Ordinal).ToList();
        await Task.WhenAll(
            mounts
                .Where(m =>
                    m is { IsSuspended: false, Lost: null } && (m.Watch.IsWaiting || FileSystemWatch.HasFreeThread)
                )
                .Select(mount => mount.Watch.CheckAsync(mount.Probe, cancellationToken))
        );
        foreach (var (name, _) in _remounts.Where(r => time.GetElapsedTime(r.Value.At) > 2 * s_maxBackoff).ToList())
        {
            _remounts.Remove(name);
        }

        foreach (var mount in mounts)
        {
            var symptom = mount.Watch.Reason is null ? null : mount.Watch.Symptom;
            if (symptom is not null && symptom != mount.Reported)
            {
                events.Event(mount.Volume.Pod, "Warning", "VolumeUnhealthy", mount.Description);
            }

            mount.Reported = symptom;
            mount.FailedAt = mount.NeedsRemount ? mount.FailedAt ?? time.GetTimestamp() : null;
            var sharers = mounts.Where(m => m.Volume.Name == mount.Volume.Name && m.HasError);
            if (MayRemount(mount, sharers) && !IsPaused() && TryCountRemount(mount.Volume.Name))
            {
                MarkLost(sharers, mount.Watch.Symptom);
            }
        }

        return Summarize(mounts.FindAll(mount => mount.Reported is not null));
    }

    // A protected pod may no longer need the volume, and a new mount would cost it its work. So it is stopped only
    // for the sake of another pod, which has waited as long as it would for a failed node.
    private bool MayRemount(Mount mount, IEnumerable<Mount> sharers) =>
        mount is { FailedAt: { } failedAt, IsProtected: false }
        && (
            !sharers.Any(sharer => sharer.IsProtected)
            || time.GetElapsedTime(failedAt).TotalSeconds >= PodFailover.DefaultTolerationSeconds
        );

    private NodeProblem? Summarize(List<Mount> unhealthy)
    {
        var failed = unhealthy.FindAll(mount => mount.Watch.Reason != NodeProblems.Slow);
        return Describe(failed.FirstOrDefault()?.Watch.Reason, failed.Select(mount => mount.Description))
            ?? Describe(NodeProblems.DependencyFailing, Abnormal().Order(StringComparer.Ordinal))
            ?? Describe(NodeProblems.Slow, unhealthy.Select(mount => mount.Description));

        static NodeProblem? Describe(string? reason, IEnumerable<string> volumes) =>
            reason is not null && string.Join("; ", volumes.Distinct().Take(MaxListed)) is { Length: > 0 } text
                ? new(NodeProblems.Volume, reason, $"{text}. Check the disk, server or driver")
                : null;
    }

    private bool TryCountRemount(string name)
    {
        var (count, at) = _remounts.GetValueOrDefault(name);
        if (count > 0 && time.GetElapsedTime(at) < Backoff.Exponential(s_firstBackoff, s_maxBackoff, count - 1))
        {
            return false;
        }

        _remounts[name] = (count + 1, time.GetTimestamp());
        return true;
    }

    private void MarkLost(IEnumerable<Mount> sharers, string symptom)
    {
        foreach (var mount in sharers)
        {
            mount.Lost = mount.Volume.Unmount is { } unmount ? new(mount.Volume.Name, symptom, unmount) : null;
            Wake?.Invoke(mount.Volume.Pod.Uid());
        }
    }

    private List<Mount> Of(string podUid) => [.. _mounts.Values.Where(mount => mount.Volume.Pod.Uid() == podUid)];

    private sealed class Mount(WatchedVolume volume, FileSystemWatch watch)
    {
        private bool _hasWorked;
        private DeviceActivity? _activity;

        public WatchedVolume Volume => volume;

        public FileSystemWatch Watch => watch;

        public LostVolume? Lost { get; set; }

        public string? Reported { get; set; }

        public bool IsSuspended { get; set; }

        /// <summary>Whether its pod may not be interrupted.</summary>
        public bool IsProtected { get; set; }

        /// <summary>Since when it has needed a new mount.</summary>
        public long? FailedAt { get; set; }

        /// <summary>Also true for a reader of a read-only file system, which must let go for the writers.</summary>
        public bool HasError { get; private set; }

        public string Description => $"Volume {volume.Name} {watch.Symptom}";

        // A mount that never passed a probe is probably meant to be as it is, and the next one would be the same.
        public bool NeedsRemount =>
            Lost is null
            && volume.Unmount is not null
            && watch.Fault switch
            {
                FileSystemFault.Stale => true,
                FileSystemFault.ReadOnly => _hasWorked,
                FileSystemFault.Failing => _hasWorked && !volume.IsNfs,
                _ => false,
            };

        public FileSystemFault Probe(string path)
        {
            var fault = volume.IsBlock ? ProbeDevice(path) : FileSystemProbe.Check(path);
            HasError = fault != FileSystemFault.None;
            _hasWorked |= !HasError;
            var isIntended =
                fault == FileSystemFault.ReadOnly
                && (!volume.IsWritten || (!_hasWorked && MountPoints.IsMountedReadOnly(path)));
            return isIntended ? FileSystemFault.None : fault;
        }

        // A read would keep an unused disk from spinning down.
        private FileSystemFault ProbeDevice(string path)
        {
            var isUnused = !HasError && _activity is { InFlight: 0 } && watch.Activity == _activity;
            var fault = isUnused ? FileSystemFault.None : BlockDeviceProbe.Check(path);
            _activity = isUnused ? _activity : watch.Activity;
            return fault;
        }
    }
}
