using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Has drivers bring volumes to pods, and take them away again.</summary>
/// <remarks>
/// <code>
/// noted ─► in use, attached ─► staged (once for the node) ─► published ─► given to fsGroup, enlarged ─► ready
/// forgotten ◄─ unstaged (by the last pod) ◄─ unpublished ◄────────────────────────────────────────────────┘
/// </code>
/// It runs in the task of the pod that needs it: a driver that hangs holds up the pods of its own volumes and nobody else. The kubelet itself unmounts nothing
/// of a driver, and removes empty directories only.
/// </remarks>
internal sealed class CsiVolumes(
    KubeletPaths paths, DriverRegistry drivers, DriverSettings settings, DriverRequests requests, Publications publications, Attachments attachments, Turns turns, VolumeUpkeep upkeep)
{
    private const UnixFileMode DirectoryMode = (UnixFileMode)0x1E8; // 0750

    // Uids of pods that have asked for a driver in vain.
    private readonly ConcurrentDictionary<string, bool> _waiting = new(StringComparer.Ordinal);

    // Of two pods that want a volume which is for one alone, one comes first.
    private readonly Lock _noting = new();

    /// <summary>Called with the uid of a pod that need not wait for its next try.</summary>
    public Action<string>? Wake { get; set; }

    /// <summary>Where a driver that leaves its container to mount believes the kubelet's folder to be.</summary>
    public string UsualRoot { get; set; } = KubeletPaths.UsualRoot;

    public required LostVolumes Lost { get; init; }

    /// <summary>Whether something of a driver is left for a pod.</summary>
    public bool Holds(string podUid) => publications.All.Any(p => p.PodUid == podUid);

    /// <summary>Wakes the pods that have missed a driver.</summary>
    public void OnDriversChanged()
    {
        foreach (var uid in _waiting.Keys.Where(uid => _waiting.TryRemove(uid, out _)))
        {
            Wake?.Invoke(uid);
        }
    }

    /// <summary>Makes a volume ready for a pod and returns where it lies; one that is ready takes neither driver nor API.</summary>
    /// <exception cref="VolumeException">It cannot be had now.</exception>
    /// <exception cref="IOException">The driver or the disk failed.</exception>
    public async Task<string> SetUpAsync(PodVolume volume, CancellationToken cancellationToken)
    {
        var known = publications.Find(volume.Pod.Uid(), volume.Name);
        if (known is not null && known.Id != volume.Id)
        {
            throw new VolumeException($"another volume of the pod has the name \"{volume.Name}\" on the node");
        }

        if (known is null || !publications.IsReady(known))
        {
            if (known is not null && Lost.IsLost(known))
            {
                throw new VolumeException("the volume failed, and is mounted again once the pod's containers have stopped");
            }

            known = await BringAsync(volume, cancellationToken);
        }

        upkeep.Add(volume);
        return Path.Combine(paths.Root, known.Target);
    }

    /// <summary>Takes all of a pod's volumes away; no container of it runs any more.</summary>
    /// <exception cref="VolumeException">One of them had to stay; the others are gone.</exception>
    public async Task TearDownAsync(string podUid, CancellationToken cancellationToken)
    {
        upkeep.Remove(podUid);
        await Task.WhenAll(publications.All.Where(p => p.PodUid == podUid).Select(async publication =>
        {
            try
            {
                await turns.TakeAsync(publication.Id.UniqueName, stop => UndoAsync(podUid, publication.Name, stop), cancellationToken);
            }
            catch (Exception e) when (e is VolumeException or IOException)
            {
                throw new VolumeException($"UnmountVolume.TearDown failed for volume \"{publication.Name}\" : {e.Message}", e);
            }
        }));
        _waiting.TryRemove(podUid, out _);
    }

    /// <summary>Takes one volume away from a pod whose containers have stopped.</summary>
    public Task TearDownAsync(PodVolume volume, CancellationToken cancellationToken) =>
        turns.TakeAsync(volume.Id.UniqueName, stop => UndoAsync(volume.Pod.Uid(), volume.Name, stop), cancellationToken);

    private static void CheckMode(PodVolume volume, CSIDriverSpec spec)
    {
        var mode = volume.Persistent is null ? VolumeLifecycleMode.Ephemeral : VolumeLifecycleMode.Persistent;
        if (!(spec.VolumeLifecycleModes ?? [VolumeLifecycleMode.Persistent]).Contains(mode))
        {
            throw new VolumeException($"volume mode \"{mode}\" not supported by driver {volume.Id.Driver}: its CSIDriver must name it in volumeLifecycleModes");
        }
    }

    private static void RemoveIfEmpty(string directory)
    {
        try
        {
            Linux.RemoveDirectory(directory);
        }
        catch (IOException)
        {
            // It is gone, or holds what is the driver's or another pod's.
        }
    }

    private Driver DriverFor(string podUid, string name)
    {
        // Before the look: a driver that comes in between wakes the pod.
        _waiting[podUid] = true;
        return drivers.Get(name);
    }

    private async Task<Publication> BringAsync(PodVolume volume, CancellationToken cancellationToken)
    {
        var (uid, turn) = (volume.Pod.Uid(), volume.Id.UniqueName);
        var driver = DriverFor(uid, volume.Id.Driver);
        var spec = await settings.OfAsync(driver, cancellationToken);
        CheckMode(volume, spec);
        var publication = Note(volume, driver, spec);
        if (publication.IsAttached && !Lost.IsRecovering(publication))
        {
            var context = await attachments.WaitAsync(volume.Id, cancellationToken);
            if (context is null)
            {
                Wake?.Invoke(uid); // It has waited already.
                throw new VolumeException($"timed out waiting for the volume to be attached: see VolumeAttachment {attachments.NameOf(volume.Id)}");
            }

            publication = publication with { Context = context };
        }

        var stage = publication.IsStaged ? await requests.StageAsync(volume, publication, driver, cancellationToken) : null;
        var publish = await requests.PublishAsync(volume, publication, driver, spec, cancellationToken);
        await turns.TakeAsync(
            turn,
            async stop =>
            {
                await PublishAsync(publication, driver, stage, publish, stop);

                // The pod would write to the node's own disk, and lose it with its end.
                if (paths.Root != UsualRoot && !IsMounted(publication.Target) && MountPoints.IsMountPoint(Path.Combine(UsualRoot, publication.Target)))
                {
                    throw new VolumeException($"the driver mounted the volume under the host's {UsualRoot}: set the driver's kubelet directory to {paths.Root}");
                }

                if (volume.NeedsGroup(driver, spec) && volume.Pod.Spec?.SecurityContext is { FsGroup: not null } security)
                {
                    // On a thread of its own: the volume may hold millions of files, or its server may be dead.
                    var target = Path.Combine(paths.Root, publication.Target);
                    await Task.Factory.StartNew(() => FileOwnership.GiveTo(target, security), stop, TaskCreationOptions.LongRunning, TaskScheduler.Default).WaitAsync(stop);
                }

                await upkeep.ExpandAsync(volume, publication, driver, stop);
                publications.SetReady(publication);
                Lost.EndRecovery(publication);
            },
            cancellationToken);
        return publication;
    }

    private Publication Note(PodVolume volume, Driver driver, CSIDriverSpec spec)
    {
        var uid = volume.Pod.Uid();
        lock (_noting)
        {
            var known = publications.Find(uid, volume.Name);
            if (known is null && volume.Allows(PersistentVolumeAccessMode.ReadWriteOncePod) && publications.All.Any(p => p.Id == volume.Id && p.PodUid != uid))
            {
                throw new VolumeException("volume uses the ReadWriteOncePod access mode and is already in use by another pod");
            }

            // What a driver may have done is undone as it was asked for, whatever is said of the driver by now.
            return known is { Reach: > Reach.Nothing } ? known : publications.Save(new Publication(uid, volume.Name, volume.Id.Driver, volume.Id.Handle, volume.IsBlock)
            {
                IsAttached = volume.Persistent is not null && spec.AttachRequired != false,
                IsStaged = volume.Persistent is not null && driver.Abilities.Contains(Ability.StageUnstageVolume),
            });
        }
    }

    private async Task PublishAsync(Publication publication, Driver driver, NodeStageVolumeRequest? stage, NodePublishVolumeRequest publish, CancellationToken cancellationToken)
    {
        publications.SetUnready(publication);
        if (stage is not null)
        {
            Directory.CreateDirectory(Path.Combine(paths.Root, publication.Staging!), DirectoryMode);
            var isStaged = Sharers(publication).Any(publications.IsReady);
            publication = await StepAsync(publication, Reach.Staged, () => isStaged ? Task.CompletedTask : driver.CallAsync((d, o) => d.NodeStageVolumeAsync(stage, o), cancellationToken));
        }

        // The target itself is the driver's to make.
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(paths.Root, publication.Target))!, DirectoryMode);
        await StepAsync(publication, Reach.Published, () => driver.CallAsync((d, o) => d.NodePublishVolumeAsync(publish, o), cancellationToken));
    }

    /// <summary>Notes a step and asks for it. One that the driver refuses is not undone later: it would refuse that too, and the pod could never go.</summary>
    private async Task<Publication> StepAsync(Publication before, Reach step, Func<Task> call)
    {
        var after = publications.Save(before.Reach >= step ? before : before with { Reach = step });
        try
        {
            await call();
            return after;
        }
        catch (DriverException e) when (e.IsFinal && !IsMounted(step == Reach.Staged ? before.Staging! : before.Target))
        {
            publications.Save(before);
            throw;
        }
    }

    private async Task UndoAsync(string podUid, string name, CancellationToken cancellationToken)
    {
        if (publications.Find(podUid, name) is not { } publication)
        {
            return;
        }

        publications.SetUnready(publication);
        if (publication.Reach == Reach.Published)
        {
            var driver = DriverFor(podUid, publication.Driver);
            var request = new NodeUnpublishVolumeRequest { VolumeId = publication.Handle, TargetPath = driver.PathOf(publication.Target) };
            await UnmountAsync(publication.Target, driver.CallAsync((d, o) => d.NodeUnpublishVolumeAsync(request, o), cancellationToken));
        }

        var target = Path.Combine(paths.Root, publication.Target);
        if (publication.IsBlock && File.Exists(target))
        {
            File.Delete(target);
        }

        RemoveIfEmpty(target);
        RemoveIfEmpty(Path.GetDirectoryName(target)!);
        if (publication.Staging is { } staging && !Sharers(publication).Any())
        {
            if (publication.Reach >= Reach.Staged)
            {
                var driver = DriverFor(podUid, publication.Driver);
                var request = new NodeUnstageVolumeRequest { VolumeId = publication.Handle, StagingTargetPath = driver.PathOf(staging) };
                await UnmountAsync(staging, driver.CallAsync((d, o) => d.NodeUnstageVolumeAsync(request, o), cancellationToken));
            }

            RemoveIfEmpty(Path.Combine(paths.Root, staging));
            if (!publication.IsBlock)
            {
                RemoveIfEmpty(Path.GetDirectoryName(Path.Combine(paths.Root, staging))!);
            }
        }

        publications.Remove(publication);
        Lost.EndRecovery(publication);
        attachments.Changed?.Invoke();
    }

    /// <summary>The kernel has the last word on whether a driver has taken a mount down.</summary>
    private async Task UnmountAsync(string place, Task call)
    {
        try
        {
            await call;
        }
        catch (DriverException e) when (e.Code == Grpc.Core.StatusCode.NotFound)
        {
            // The volume itself is gone.
        }

        if (IsMounted(place))
        {
            throw new VolumeException($"{Path.Combine(paths.Root, place)} is still mounted, although the driver reported it unmounted");
        }
    }

    private bool IsMounted(string place) => MountPoints.Below(Path.Combine(paths.Root, place)).Count > 0;

    /// <summary>The others for whom the volume may be staged in the same place.</summary>
    private IEnumerable<Publication> Sharers(Publication one) =>
        publications.All.Where(p => p.Id == one.Id && p.Reach >= Reach.Staged && p.Staging == one.Staging && (p.PodUid, p.Name) != (one.PodUid, one.Name));
}
