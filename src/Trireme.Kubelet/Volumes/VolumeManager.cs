using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.Kubelet.Volumes.Local;

namespace Trireme.Kubelet.Volumes;

/// <summary>The volumes of a pod.</summary>
/// <param name="Places">Where each lies on the machine, by name.</param>
/// <param name="Problems">Why some of them still have the content of before.</param>
internal sealed record MountedVolumes(IReadOnlyDictionary<string, string> Places, IReadOnlyList<string> Problems);

/// <summary>Sets up a pod's volumes before its containers start, keeps their content fresh, and takes them down when the pod is gone.</summary>
/// <remarks>All of it is idempotent and keeps its state in the file system only: a restarted kubelet just does it again.</remarks>
/// <param name="paths">Where they lie.</param>
/// <param name="payload">Makes the files of those that have some.</param>
/// <param name="claims">Finds persistent ones.</param>
/// <param name="memory">Bytes of memory that all pods together may use: what a volume in memory holds that nothing else bounds.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Receives what could not be taken down.</param>
internal sealed class VolumeManager(
    KubeletPaths paths, VolumePayload payload, IPersistentVolumes claims, long memory, TimeProvider time, ILogger<VolumeManager> logger)
{
    private static readonly TimeSpan s_renewalPeriod = TimeSpan.FromMinutes(1);

    /// <summary>Brings the volumes of CSI drivers; without it there are none.</summary>
    public CsiVolumes? Drivers { get; init; }

    public NfsVolumes Nfs { get; init; } = new(paths, time);

    public LocalVolumeMounts Local { get; init; } = new(paths);

    public VolumeHealth? Health { get; init; }

    /// <summary>The pod's volumes that need a new mount. Its running containers would keep the old one.</summary>
    public List<LostVolume> LostOf(string podUid) => [.. Drivers?.Lost.Of(podUid) ?? [], .. Health?.LostOf(podUid) ?? []];

    /// <summary>Lets the next <see cref="MountAsync"/> mount them again. The pod's containers must have stopped.</summary>
    /// <exception cref="VolumeException">One is still mounted.</exception>
    /// <exception cref="IOException">Its driver failed.</exception>
    public async Task ReleaseLostAsync(string podUid, CancellationToken cancellationToken)
    {
        Health?.Suspend(podUid);
        foreach (var lost in LostOf(podUid))
        {
            await lost.Release(cancellationToken);
        }

        Health?.Remove(podUid);
    }

    /// <summary>Unmounts the volumes of a stopped pod that depend on other machines or devices. Its files on the node stay.</summary>
    /// <exception cref="VolumeException">One of them is still mounted.</exception>
    public async Task SuspendAsync(Pod pod, CancellationToken cancellationToken)
    {
        var uid = pod.Uid();
        Health?.Suspend(uid);
        if (!await new SubPaths(paths).ReleaseAsync(uid))
        {
            throw new VolumeException("subPaths of the pod's volumes are still mounted");
        }

        await (Drivers?.TearDownAsync(uid, cancellationToken) ?? Task.CompletedTask);
        await Nfs.TearDownAsync(uid, cancellationToken);
        await Local.TearDownAsync(uid);
        Health?.Remove(uid);
    }

    /// <summary>Makes every volume that a container uses ready and returns where each lies on the machine.</summary>
    /// <remarks>
    /// Images (KEP-4639) are the runtime's, which mounts them into containers itself. Files that were written once stay when they
    /// cannot be written anew: a ConfigMap that was deleted stops no pod that runs with it.
    /// </remarks>
    /// <param name="pod">The pod.</param>
    /// <param name="isRunning">Whether containers of it run: what those have mounted cannot move.</param>
    /// <param name="cancellationToken">Ends waiting for what volumes are made of.</param>
    /// <exception cref="VolumeException">One of them is not ready; the message says which and why. The others are.</exception>
    public async Task<MountedVolumes> MountAsync(Pod pod, bool isRunning, CancellationToken cancellationToken)
    {
        var places = new Dictionary<string, string>(StringComparer.Ordinal);
        var problems = new List<string>();
        VolumeException? first = null;
        foreach (var volume in (pod.Spec?.Volumes ?? []).Where(v => v.Image is null && IsUsed(pod, v.Name)))
        {
            try
            {
                RemoveFromDisk(pod, volume, isRunning);
                places[volume.Name!] = await SetUpAsync(pod, volume, cancellationToken);
            }
            catch (Exception e) when (e is VolumeException or ApiException or ApiUnavailableException or IOException or UnauthorizedAccessException)
            {
                var problem = new VolumeException($"MountVolume.SetUp failed for volume \"{volume.Name}\" : {e.Message}", e);
                if (VolumePayload.Handles(volume) && AtomicWriter.IsWritten(FilesOf(pod, volume)))
                {
                    places[volume.Name!] = FilesOf(pod, volume);
                    problems.Add(problem.Message);
                }
                else
                {
                    first ??= problem;
                }
            }
        }

        return first is null ? new MountedVolumes(places, problems) : throw first;
    }

    /// <summary>Keeps the projected volumes of a terminating pod current, because a grace period can outlast a token.</summary>
    public async Task RenewTokensUntilAsync(Pod pod, Task stopped)
    {
        var projected = pod.Spec?.Volumes?.FindAll(volume => volume.Projected is not null && AtomicWriter.IsWritten(FilesOf(pod, volume))) ?? [];
        using var stop = new CancellationTokenSource();
        var renewing = projected.Count == 0 ? Task.CompletedTask : RenewAsync(pod, projected, stop.Token);
        await stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stop.CancelAsync();
        await renewing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Unmounts and removes what was set up for a pod; hostPath and claimed content stays.</summary>
    /// <param name="podUid">Uid of the pod.</param>
    /// <param name="wholePod">Whether its termination messages and /etc/hosts go too.</param>
    /// <param name="cancellationToken">Ends waiting for drivers.</param>
    /// <exception cref="VolumeException">A CSI, NFS or local volume had to stay; nothing was removed then.</exception>
    public async Task TearDownAsync(string podUid, bool wholePod, CancellationToken cancellationToken)
    {
        Health?.Suspend(podUid);

        // First: these may show volumes that outlive the pod.
        var isUnbound = await new SubPaths(paths).ReleaseAsync(podUid);
        if (Drivers is not null)
        {
            await (isUnbound || !Drivers.Holds(podUid) ? Drivers.TearDownAsync(podUid, cancellationToken) : throw new VolumeException("subPaths of the pod's volumes are still mounted"));
        }

        await Nfs.TearDownAsync(podUid, cancellationToken);
        await Local.TearDownAsync(podUid);
        Health?.Remove(podUid);
        if (wholePod)
        {
            claims.Release(podUid);
        }

        if (!isUnbound)
        {
            logger.LogWarning("Failed to unmount the subPaths of pod {Uid}", podUid);
            return;
        }

        TryRemove(podUid, paths.SecretVolumes(podUid));
        var directory = wholePod ? paths.Pod(podUid) : paths.Volumes(podUid);
        foreach (var mount in MountPoints.Below(directory))
        {
            if (!Linux.TryUnmount(mount))
            {
                logger.LogWarning("Failed to unmount {Mount}", mount);
            }
        }

        TryRemove(podUid, directory);
    }

    private async Task RenewAsync(Pod pod, List<Volume> projected, CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(s_renewalPeriod, time, cancellationToken);
            foreach (var volume in projected)
            {
                try
                {
                    await SetUpFilesAsync(pod, volume, cancellationToken);
                }
                catch (Exception e) when (e is VolumeException or ApiException or ApiUnavailableException or IOException or UnauthorizedAccessException)
                {
                    logger.LogInformation("Failed to renew volume {Volume} of terminating pod {Pod}: {Error}", volume.Name, pod.Describe(), e.Message);
                }
            }
        }
    }

    private void TryRemove(string podUid, string directory)
    {
        try
        {
            if (!Removal.TryRemove(directory))
            {
                logger.LogWarning("Directory {Directory} of pod {Uid} was only partly removed", directory, podUid);
            }
        }
        catch (IOException e)
        {
            logger.LogWarning("Failed to remove directory {Directory} of pod {Uid}: {Error}", directory, podUid, e.Message);
        }
    }

    private async Task<string> SetUpAsync(Pod pod, Volume volume, CancellationToken cancellationToken)
    {
        if (VolumePayload.Handles(volume))
        {
            return await SetUpFilesAsync(pod, volume, cancellationToken);
        }

        if (volume.Csi is { } inline && Drivers is not null)
        {
            // It is never mounted again, because unpublishing deletes its data.
            var path = await Drivers.SetUpAsync(PodVolume.Inline(pod, volume.Name!, inline), cancellationToken);
            Health?.Add(new(pod, InlineName(pod, volume), path, inline.ReadOnly != true && IsWritten(pod, volume)));
            return path;
        }

        if (volume.Nfs is { } nfs)
        {
            return await SetUpNfsAsync(pod, volume, InlineName(pod, volume), NfsExport.Of(nfs), cancellationToken);
        }

        if (volume.EmptyDir is { } empty)
        {
            return SetUpEmptyDir(pod, volume.Name!, empty);
        }

        if (volume.HostPath is { Path: { } hostPath } host)
        {
            HostPaths.Ensure(paths.Meant(hostPath), host.Type);
            if (HostPaths.IsOnOtherStorage(paths.Meant(hostPath), Linux.DeviceOf(paths.Root)))
            {
                Health?.Add(new(pod, hostPath, MountPoints.RealPath(paths.Meant(hostPath)), IsWritten(pod, volume)));
            }

            return paths.Meant(hostPath);
        }

        if (VolumeClaims.NameOf(pod, volume) is { } claim)
        {
            var source = await claims.FindPathAsync(pod, claim, volume.Ephemeral is not null, cancellationToken);
            CheckUse(pod, volume.Name!, source.IsBlock);
            Health?.EnsureReleased(pod.Uid(), source.VolumeName);
            if (source.OfDriver is { } driven)
            {
                return await SetUpDrivenAsync(volume, PodVolume.Claimed(pod, claim, driven), cancellationToken);
            }

            if (source.Nfs is { } export)
            {
                var readOnly = export.ReadOnly || volume.PersistentVolumeClaim?.ReadOnly == true;
                return await SetUpNfsAsync(pod, volume, source.VolumeName, export with { ReadOnly = readOnly }, cancellationToken);
            }

            return await SetUpLocalAsync(pod, volume, source, cancellationToken);
        }

        throw UnsupportedVolumes.Error(ModelJson.ToUtf8(volume));
    }

    private async Task<string> SetUpDrivenAsync(Volume volume, PodVolume driven, CancellationToken cancellationToken)
    {
        var drivers = Drivers ?? throw new VolumeException("no volume plugin matched");
        var path = await drivers.SetUpAsync(driven, cancellationToken);

        // The storage agent probes replicated volumes itself.
        if (driven.Id.Driver != ReplicatedStorage.Driver)
        {
            var isWritten = !driven.IsReadOnly && IsWritten(driven.Pod, volume);
            Health?.Add(new(driven.Pod, driven.Name, path, isWritten) { IsBlock = driven.IsBlock, Unmount = stop => drivers.TearDownAsync(driven, stop) });
        }

        return path;
    }

    private async Task<string> SetUpNfsAsync(Pod pod, Volume volume, string name, NfsExport export, CancellationToken cancellationToken)
    {
        var mountName = volume.Nfs is null ? MountNames.Of(pod, volume, name, paths.NfsVolumes(pod.Uid())) : volume.Name!;
        var path = await Nfs.SetUpAsync(pod.Uid(), mountName, export, cancellationToken);
        var isWritten = !export.ReadOnly && IsWritten(pod, volume);
        Health?.Add(new(pod, name, path, isWritten) { IsNfs = true, Unmount = stop => Nfs.TearDownAsync(pod.Uid(), stop) });
        return path;
    }

    private async Task<string> SetUpLocalAsync(Pod pod, Volume volume, HostVolume source, CancellationToken cancellationToken)
    {
        var path = await Local.SetUpAsync(pod, volume, source, cancellationToken);

        // The data disk has its own check.
        if (source.IsBlock || FileStatus.Cached(path)?.Device != Linux.DeviceOf(paths.Root))
        {
            var isMountedDevice = path != source.Path;
            Health?.Add(new(pod, source.VolumeName, path, IsWritten(pod, volume)) { IsBlock = source.IsBlock, Unmount = isMountedDevice ? _ => Local.TearDownAsync(pod.Uid()) : null });
        }

        return path;
    }

    private static string InlineName(Pod pod, Volume volume) => $"{pod.Namespace()}/{pod.Name()}/{volume.Name}";

    private static bool IsWritten(Pod pod, Volume volume) =>
        volume.PersistentVolumeClaim?.ReadOnly != true
        && pod.AllContainers().Any(c => c.VolumeMounts?.Exists(mount => mount.Name == volume.Name && !mount.ReadOnly) == true);

    private static bool IsUsed(Pod pod, string? name) =>
        pod.EveryContainer().Any(container =>
            container.VolumeMounts?.Exists(mount => mount.Name == name) == true
            || container.VolumeDevices?.Exists(device => device.Name == name) == true
            || container.Env?.Exists(variable => variable.ValueFrom?.FileKeyRef?.VolumeName == name) == true);

    private static void CheckUse(Pod pod, string name, bool isBlock)
    {
        if (pod.EveryContainer().Any(c => isBlock ? c.VolumeMounts?.Exists(m => m.Name == name) == true : c.VolumeDevices?.Exists(d => d.Name == name) == true))
        {
            throw new VolumeException($"volume {name} has volumeMode {(isBlock ? "Block, but is specified in volumeMounts" : "Filesystem, but is specified in volumeDevices")}");
        }
    }

    private async Task<string> SetUpFilesAsync(Pod pod, Volume volume, CancellationToken cancellationToken)
    {
        var files = await payload.BuildAsync(pod, volume, cancellationToken);
        var directory = FilesOf(pod, volume);
        Directory.CreateDirectory(paths.Pod(pod.Uid())); // By which a later process finds that the pod has left something.
        var group = pod.Spec?.SecurityContext?.FsGroup;
        NestedMountPoints.Create(directory, pod, volume.Name!, files);
        AtomicWriter.Write(directory, files, time, fresh =>
        {
            if (group is { } g)
            {
                FileOwnership.SetGroup(fresh, g, readOnly: true);
            }
        });
        return directory;
    }

    /// <summary>In memory, as upstream: all but config maps, which hold no secrets and may be large.</summary>
    private string FilesOf(Pod pod, Volume volume)
    {
        var onDisk = OnDisk(pod, volume);
        return volume.ConfigMap is not null || AtomicWriter.IsWritten(onDisk) ? onDisk : Path.Combine(paths.SecretVolumes(pod.Uid()), volume.Name!);
    }

    private string OnDisk(Pod pod, Volume volume) => paths.Volume(pod.Uid(), PluginOf(volume), volume.Name!);

    private static string PluginOf(Volume volume) => volume switch
    {
        { ConfigMap: not null } => "configmap",
        { Secret: not null } => "secret",
        { DownwardAPI: not null } => "downward-api",
        _ => "projected",
    };

    /// <summary>Removes what earlier versions wrote to the disk, once no container has it mounted.</summary>
    private void RemoveFromDisk(Pod pod, Volume volume, bool isRunning)
    {
        if (!isRunning && VolumePayload.Handles(volume) && volume.ConfigMap is null)
        {
            Removal.TryRemove(OnDisk(pod, volume));
        }
    }

    private string SetUpEmptyDir(Pod pod, string name, EmptyDirVolumeSource empty)
    {
        var directory = paths.Volume(pod.Uid(), "empty-dir", name);
        var isNew = !Directory.Exists(directory);
        Directory.CreateDirectory(directory);
        if (empty.Medium == StorageMedium.Memory && !MountPoints.IsMountPoint(directory))
        {
            Linux.MountMemory(directory, "mode=777,size=" + SizeInMemory(pod, empty).ToString(CultureInfo.InvariantCulture));
            isNew = true;
        }

        if (HugePageSize.IsMedium(empty.Medium) && !MountPoints.IsMountPoint(directory))
        {
            Linux.MountHugePages(directory, HugePageSize.OfMedium(pod, empty.Medium!).Bytes);
            isNew = true;
        }

        if (isNew)
        {
            // 0777: containers run as any user. One in memory is sticky, as every tmpfs and so Kubernetes' are.
            File.SetUnixFileMode(directory, (UnixFileMode)0x1FF | (empty.Medium == StorageMedium.Memory ? UnixFileMode.StickyBit : 0));
            if (pod.Spec?.SecurityContext?.FsGroup is { } group)
            {
                FileOwnership.SetGroup(directory, group, readOnly: false);
            }
        }

        return directory;
    }

    /// <summary>Its own limit, but no more than the pod may use, or all pods together (KEP-1967).</summary>
    private long SizeInMemory(Pod pod, EmptyDirVolumeSource empty)
    {
        var size = memory;
        if (PodResources.IsLimited(pod.Spec, ResourceName.Memory))
        {
            size = Math.Min(size, (long)PodResources.Limits(pod.Spec, ResourceName.Memory));
        }

        return empty.SizeLimit is { LongValue: > 0 and var limit } && limit < size ? limit : size;
    }
}
