using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Files;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>A local volume that a pod uses, with the path that its containers get.</summary>
internal sealed record LocalMount(HostVolume Volume, string Path)
{
    public bool IsMountedDevice => Path != Volume.Path;
}

/// <summary>Sets up local and hostPath PersistentVolumes: directories, raw devices and file systems.</summary>
/// <remarks>
/// Each pod mounts a device in its own directory. The kernel shares the file system between these mounts and closes it
/// after the last, so there is no reference count to recover after a restart.
/// </remarks>
internal sealed class LocalVolumeMounts(KubeletPaths paths, IEventRecorder? events = null)
{
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _deviceLocks = new();
    private readonly ConcurrentDictionary<(string PodUid, string Name), LocalMount> _inUse = new();

    public IEnumerable<LocalMount> InUse => _inUse.Values;

    public SizeEnforcement? Sizes { get; init; }

    /// <summary>Where the volume's files are; null for a device that is not mounted.</summary>
    public string? DirectoryOf(HostVolume volume) =>
        IsDeviceToMount(volume) ? InUse.FirstOrDefault(mount => mount.Volume == volume)?.Path : volume.Path;

    /// <summary>Returns the path that containers get.</summary>
    /// <exception cref="VolumeException">The volume cannot be used now.</exception>
    public async Task<string> SetUpAsync(Pod pod, Volume volume, HostVolume source, CancellationToken cancellationToken)
    {
        var name = volume.Name!;
        var options = new MountOptions(source.MountOptions);
        var isDevice = IsDeviceToMount(source);
        var isMountedReadOnly = options.IsReadOnly || (isDevice && source.IsReadOnlyMany);
        var isWritable = !isMountedReadOnly && volume.PersistentVolumeClaim?.ReadOnly != true;
        var devices = paths.LocalDevices(pod.Uid());
        var path = isDevice
            ? Path.Combine(devices, MountNames.Of(pod, volume, source.VolumeName, devices))
            : source.Path;
        if (!isDevice)
        {
            CheckPath(source);
        }
        else if (!MountPoints.IsMountPoint(path))
        {
            // All mounts of a device must agree on "ro", so a read-only claim only affects the container's bind mount.
            string[] deviceOptions = isMountedReadOnly ? [.. options.All, "ro"] : options.All;
            await MountAsync(pod, source, deviceOptions, isWritable, path, cancellationToken);
        }

        if (source is { IsManaged: true, IsBlock: false } && isWritable)
        {
            await ApplyFsGroupAsync(pod, name, path);
        }

        if (source is { IsManaged: true, IsBlock: false } && !isDevice && !_inUse.ContainsKey((pod.Uid(), name)))
        {
            await (Sizes?.BeforeMountAsync(source, cancellationToken) ?? Task.CompletedTask);
            ShowInPodDirectory(pod, source);
        }

        var isNew = _inUse.TryAdd((pod.Uid(), name), new LocalMount(source, path));
        if (isNew && !isDevice && options.OfFileSystem is [_, ..] ignored)
        {
            events?.Event(
                pod,
                "Warning",
                "MountOptionsIgnored",
                $"Volume \"{name}\" mounts no file system, so it ignores the options: {string.Join(", ", ignored)}"
            );
        }

        return path;
    }

    /// <summary>Unmounts the pod's devices, and waits for their data to be written.</summary>
    /// <exception cref="VolumeException">One is still mounted.</exception>
    public async Task TearDownAsync(string podUid)
    {
        foreach (var key in _inUse.Keys.Where(key => key.PodUid == podUid))
        {
            _inUse.TryRemove(key, out _);
        }

        string[] directories = [paths.LocalDevices(podUid), paths.Volume(podUid, "local-volume", "")];
        foreach (var mount in directories.Where(Directory.Exists).SelectMany(MountPoints.Below))
        {
            if (!await BlockingCall.RunAsync(() => Linux.TryUnmount(mount)))
            {
                throw new VolumeException($"local volume \"{Path.GetFileName(mount)}\" is still mounted");
            }
        }
    }

    private static bool IsDeviceToMount(HostVolume source) =>
        source is { IsManaged: true, IsBlock: false } && Linux.KindOf(source.Path) == FileKind.BlockDevice;

    private static void CheckPath(HostVolume source)
    {
        if (source.IsManaged && Linux.KindOf(source.Path) is null)
        {
            throw new VolumeException($"path \"{source.Path}\" does not exist");
        }

        HostPaths.Ensure(source.Path, source.IsBlock ? HostPathType.BlockDevice : source.Type);
    }

    private async Task MountAsync(
        Pod pod,
        HostVolume source,
        string[] options,
        bool isWritable,
        string mountPoint,
        CancellationToken cancellationToken
    )
    {
        var path = MountPoints.RealPath(Path.GetFullPath(source.Path));
        var deviceLock = _deviceLocks.GetOrAdd(path, _ => new SemaphoreSlim(1));
        await deviceLock.WaitAsync(cancellationToken);
        try
        {
            var device = new LocalDevice(path);
            var existing = await device.DetectAsync();
            var type = source.FsType ?? existing ?? "ext4";
            var isCompatible = type == existing || (type == "ext4" && LocalDevice.IsExt(existing));
            if (existing is null && isWritable)
            {
                await device.FormatAsync(type, cancellationToken);
                events?.Event(pod, "Normal", "VolumeFormatted", $"Formatted the blank device {path} as {type}");
            }
            else if (existing is null)
            {
                throw new VolumeException($"{path} has no file system, and a read-only volume is not formatted");
            }
            else if (!isCompatible)
            {
                throw new VolumeException($"{path} holds a file system of type {existing}, but fsType is \"{type}\"");
            }
            else if (isWritable)
            {
                await device.CheckAsync(type);
            }

            await device.MountAsync(type, options, mountPoint);
        }
        finally
        {
            deviceLock.Release();
        }
    }

    /// <summary>Binds a directory where Kubernetes has it, for tools such as Velero. Containers do not depend on that.</summary>
    private void ShowInPodDirectory(Pod pod, HostVolume source)
    {
        var target = paths.Volume(pod.Uid(), "local-volume", source.VolumeName);
        if (source.VolumeName.Length == 0 || MountPoints.IsMountPoint(target))
        {
            return;
        }

        Directory.CreateDirectory(target);
        try
        {
            Linux.Bind(source.Path, target, shared: false);
        }
        catch (IOException error) when (!MountPoints.IsMountPoint(target))
        {
            // An empty directory would be saved as the volume.
            Directory.Delete(target);
            events?.Event(
                pod,
                "Warning",
                "VolumeNotExposed",
                $"Backup tools cannot find {source.VolumeName}: {error.Message}"
            );
        }
    }

    /// <summary>Once per pod, because the volume may hold many files.</summary>
    private async Task ApplyFsGroupAsync(Pod pod, string name, string path)
    {
        var done = Path.Combine(paths.Pod(pod.Uid()), "fs-group", name);

        // Earlier versions left their marker where backup tools take it for the volume.
        var former = paths.Volume(pod.Uid(), "local-volume", name);
        if (Directory.Exists(former) && !MountPoints.IsMountPoint(former))
        {
            Directory.CreateDirectory(done);
            Directory.Delete(former);
        }

        if (pod.Spec?.SecurityContext is { FsGroup: not null } security && !Directory.Exists(done))
        {
            await BlockingCall.RunAsync(() => FileOwnership.GiveTo(path, security));
            Directory.CreateDirectory(done);
        }
    }
}
