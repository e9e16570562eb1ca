using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Client.Trash;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>The part of a kubelet that makes volumes, against the API; scheduler and controllers are played by the test.</summary>
public sealed class LocalVolumeProvisionerTests : IAsyncDisposable, IEventRecorder
{
    private const string Node = "n1";

    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = TestApi.WithTrash();
    private readonly List<string> _events = [];
    private readonly PersistentVolumes _mounted;
    private CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private readonly Dictionary<string, long> _sizes = [];
    private long _free = 10L << 30;
    private long _total;

    public LocalVolumeProvisionerTests() => _mounted = new PersistentVolumes(_api, new CheckpointStore(_directory["checkpoints"]));

    private string Root => _directory["local-volumes"];

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await _api.DisposeAsync();
        _directory.Dispose();
        _stop.Dispose();
    }

    [Fact]
    public async Task A_volume_gets_the_mount_options_of_its_class()
    {
        _api.Seed(new StorageClass { Metadata = new() { Name = "data" }, Provisioner = LocalVolumes.Provisioner, MountOptions = ["noexec"] });
        Start();
        var claim = _api.Seed(Claim("c", storageClass: "data"));

        var volume = await VolumeOfAsync(claim);

        Assert.Equal(["noexec"], volume.Spec!.MountOptions);
        Assert.True(LocalVolumes.IsMadeFor(volume, claim, Node));
    }

    [Fact]
    public async Task A_volume_whose_claim_went_before_its_time_keeps_its_files_while_a_pod_has_it()
    {
        Start();
        var volume = await VolumeOfAsync(_api.Seed(Claim("c")));
        var bound = _api.Peek<PersistentVolumeClaim>("default", "c")!.Clone();
        bound.Spec!.VolumeName = volume.Metadata.Name;
        bound.Status = new PersistentVolumeClaimStatus { Phase = PersistentVolumeClaimPhase.Bound };
        _api.Seed(bound);
        var pod = Pods.Make("main");
        await _mounted.FindPathAsync(pod, "c", false, TestContext.Current.CancellationToken);

        await ReleaseAsync(volume);
        await Eventually.HoldsAsync(() => _api.Requests.Count(r => r is { Verb: "list", Resource: "persistentvolumes" }) > 2, "the kubelet has looked at it more than once");
        Assert.True(Directory.Exists(volume.Spec!.Local!.Path));

        _mounted.Release(pod.Metadata.Uid!);
        await RemovedAsync(volume);
    }

    [Fact]
    public async Task A_claim_gets_a_directory_of_this_node_and_takes_it_along()
    {
        Start();
        var claim = _api.Seed(Claim("c"));
        _api.Seed(Claim("elsewhere", node: "n2"));
        var volume = await VolumeOfAsync(claim);

        Assert.Equal(Path.Combine(Root, volume.Metadata.Name!), volume.Spec!.Local!.Path);
        Assert.Equal((UnixFileMode)0x1FF, File.GetUnixFileMode(volume.Spec.Local.Path!));
        Assert.Equal((UnixFileMode)0x1C0, File.GetUnixFileMode(Root));
        Assert.Equal(("1Gi", claim.Metadata.Uid, "Delete"), (volume.Spec.Capacity!["storage"].ToString(), volume.Spec.ClaimRef!.Uid, volume.Spec.PersistentVolumeReclaimPolicy));
        Assert.Single(_api.PeekAll<PersistentVolume>());

        // A pod wrote there, and would like the node to remove more than that.
        var precious = _directory["precious"];
        Directory.CreateDirectory(precious);
        await File.WriteAllTextAsync(Path.Combine(precious, "file"), "x", TestContext.Current.CancellationToken);
        Directory.CreateDirectory(Path.Combine(volume.Spec.Local.Path!, "a", "b"));
        Directory.CreateSymbolicLink(Path.Combine(volume.Spec.Local.Path!, "a", "link"), precious);
        await ReleaseAsync(volume);
        await RemovedAsync(volume);
        Assert.True(File.Exists(Path.Combine(precious, "file")));
    }

    [Fact]
    public async Task A_claim_for_which_the_disk_has_no_room_goes_back_to_the_scheduler_with_the_reason()
    {
        _free = 1L << 20;
        Start();
        _api.Seed(Claim("c"));

        await Eventually.HoldsAsync(() => Selected("c") is null, "the claim is given back");
        Assert.Contains(Events(), e => e.StartsWith("ProvisioningFailed", StringComparison.Ordinal) && e.Contains("requested 1Gi, but only 1Mi of disk space is free", StringComparison.Ordinal));
        Assert.Empty(_api.PeekAll<PersistentVolume>());
    }

    [Fact]
    public async Task A_claim_for_a_clone_gets_no_empty_volume()
    {
        Start();
        var claim = Claim("c");
        claim.Spec!.DataSource = new() { Kind = "PersistentVolumeClaim", Name = "original" };
        _api.Seed(claim);

        await Eventually.HoldsAsync(() => Selected("c") is null, "the claim is given back");
        Assert.Empty(_api.PeekAll<PersistentVolume>());
    }

    [Fact]
    public async Task A_kubelet_that_was_killed_at_any_step_goes_on_there()
    {
        // The directory is made, and the volume, but the answer is lost.
        _api.LoseAnswer = r => r is { Resource: "persistentvolumes", Verb: "create" } ? new ApiUnavailableException("killed") : null;
        Start();
        var claim = _api.Seed(Claim("c"));
        var volume = await VolumeOfAsync(claim);
        await StopAsync();
        _api.LoseAnswer = null;
        await File.WriteAllTextAsync(Path.Combine(volume.Spec!.Local!.Path!, "data"), "x", TestContext.Current.CancellationToken);
        Start();
        var second = _api.Seed(Claim("d"));
        await VolumeOfAsync(second);
        Assert.True(File.Exists(Path.Combine(volume.Spec.Local.Path!, "data")));
        Assert.Equal(2, _api.PeekAll<PersistentVolume>().Count);

        // The deletion is noted, but the volume is not deleted.
        _api.Intercept = r => r is { Resource: "persistentvolumes", Verb: "delete" } ? new ApiUnavailableException("killed") : null;
        await ReleaseAsync(volume);
        await Eventually.HoldsAsync(() => _api.Requests.Any(r => r is { Resource: "persistentvolumes", Verb: "delete" }), "the kubelet has tried");
        await StopAsync();
        _api.Intercept = null;
        Start();
        await RemovedAsync(volume);
    }

    [Theory]
    [InlineData("purged")]
    [InlineData("disk is short")]
    public async Task A_deleted_volume_keeps_its_files_while_it_is_in_the_trash(string end)
    {
        var (token, trash) = (TestContext.Current.CancellationToken, new TrashClient(_api));
        Start();
        var volume = await VolumeOfAsync(_api.Seed(Claim("c")));
        await _api.DeleteAsync<PersistentVolumeClaim>("default", "c", null, token);
        await ReleaseAsync(volume);
        await FinalizeAsync(volume);
        await Eventually.HoldsAsync(() => _api.Requests.Any(r => r.Resource == "trash/volumes"), "the kubelet has looked at the trash");
        await StopAsync();
        Assert.Equal([volume.Metadata.Name!], await trash.ListVolumesAsync(token));
        Assert.True(Directory.Exists(volume.Spec!.Local!.Path));

        _free = end == "purged" ? _free : 0;
        await (end == "purged" ? trash.RemoveAllAsync(token) : Task.CompletedTask);
        Start();

        await Eventually.HoldsAsync(() => !Directory.Exists(volume.Spec.Local.Path), "the directory is gone");
        Assert.Empty(await trash.ListVolumesAsync(token));
    }

    [Fact]
    public async Task A_full_disk_spares_the_deleted_volumes_that_would_free_almost_nothing()
    {
        var (token, trash) = (TestContext.Current.CancellationToken, new TrashClient(_api));
        _total = 20L << 30;
        Start();
        List<PersistentVolume> volumes = [];
        foreach (var mebibytes in (long[])[8, 15, 1, 500])
        {
            var volume = await VolumeOfAsync(_api.Seed(Claim($"c{mebibytes}")));
            _sizes[volume.Spec!.Local!.Path!] = mebibytes << 20;
            await _api.DeleteAsync<PersistentVolumeClaim>("default", $"c{mebibytes}", null, token);
            await ReleaseAsync(volume);
            await FinalizeAsync(volume);
            volumes.Add(volume);
        }

        await StopAsync();
        _free = 0;
        Start();

        // A sweep takes the oldest first. Those that stay may have a thousandth of the disk together.
        await Eventually.HoldsAsync(() => !Directory.Exists(volumes[^1].Spec!.Local!.Path), "the largest is gone");
        Assert.Equal([true, false, true, false], volumes.Select(volume => Directory.Exists(volume.Spec!.Local!.Path)));
        Assert.Equal(2, (await trash.ListVolumesAsync(token)).Count);
    }

    [Fact]
    public async Task A_volume_that_is_to_be_kept_is_kept()
    {
        Start();
        var volume = await VolumeOfAsync(_api.Seed(Claim("c", "kept")));
        await ReleaseAsync(volume);
        var other = await VolumeOfAsync(_api.Seed(Claim("d")));
        await ReleaseAsync(other);
        await Eventually.HoldsAsync(() => IsGone(other), "the other volume is gone");

        Assert.True(Directory.Exists(volume.Spec!.Local!.Path));
        Assert.False(IsGone(volume));
    }

    [Fact]
    public async Task A_volume_that_was_bound_again_goes_with_its_later_claim_unless_an_earlier_version_kept_it()
    {
        Start();
        var kept = await VolumeOfAsync(_api.Seed(Claim("c")));
        var deleted = await VolumeOfAsync(_api.Seed(Claim("d")));
        foreach (var volume in new[] { kept, deleted })
        {
            volume.Spec!.ClaimRef!.Uid = "later";
            _api.Remove<PersistentVolumeClaim>("default", volume.Spec.ClaimRef.Name!);
            volume.Status = new() { Phase = "Released", Reason = volume == deleted ? VolumeReclaim.LaterClaimDeleted : null };
            _api.Seed(volume);
        }

        await RemovedAsync(deleted);
        Assert.True(Directory.Exists(kept.Spec!.Local!.Path));
    }

    [Fact]
    public async Task A_released_volume_keeps_its_files_while_a_recreated_claim_names_it()
    {
        Start();
        var volume = await VolumeOfAsync(_api.Seed(Claim("c")));
        await StopAsync();
        await ReleaseAsync(volume);
        var recreated = Claim("c");
        recreated.Spec!.VolumeName = volume.Metadata.Name;
        _api.Seed(recreated);

        Start();

        await Eventually.HoldsAsync(
            () => IsGone(volume) || _api.Requests.Count(r => r is { Verb: "list", Resource: "persistentvolumes" }) > 3,
            "the kubelet has looked at it more than once");
        Assert.True(Directory.Exists(volume.Spec!.Local!.Path));
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath)
    {
        lock (_events)
        {
            _events.Add($"{reason}: {message}");
        }
    }

    private static PersistentVolumeClaim Claim(string name, string storageClass = "local", string node = Node) => new()
    {
        Metadata = new ObjectMeta
        {
            Namespace = "default",
            Name = name,
            Annotations = new() { [VolumeClaims.SelectedNode] = node, [LocalVolumes.WantedOf] = LocalVolumes.Provisioner },
        },
        Spec = new PersistentVolumeClaimSpec
        {
            AccessModes = ["ReadWriteOnce"],
            StorageClassName = storageClass,
            Resources = new VolumeResourceRequirements { Requests = new() { ["storage"] = "1Gi" } },
        },
    };

    private List<string> Events()
    {
        lock (_events)
        {
            return [.. _events];
        }
    }

    private string? Selected(string claim) => _api.Peek<PersistentVolumeClaim>("default", claim)!.Metadata.Annotations!.GetValueOrDefault(VolumeClaims.SelectedNode);

    /// <summary>Gone but for the finalizer, which is a controller's to remove.</summary>
    private bool IsGone(PersistentVolume volume) => _api.Peek<PersistentVolume>(null, volume.Metadata.Name!) is null or { Metadata.DeletionTimestamp: not null };

    /// <summary>Waits for the deletion of a volume, and removes its finalizer as the volume controller does.</summary>
    private async Task FinalizeAsync(PersistentVolume volume)
    {
        await Eventually.HoldsAsync(() => IsGone(volume), "the volume is deleted");
        if (_api.Peek<PersistentVolume>(null, volume.Metadata.Name!) is not null)
        {
            var patch = Patch.Merge("""{"metadata":{"finalizers":null}}"""u8.ToArray());
            await _api.PatchAsync<PersistentVolume>(null, volume.Metadata.Name!, patch, null, TestContext.Current.CancellationToken);
        }
    }

    private async Task RemovedAsync(PersistentVolume volume)
    {
        await FinalizeAsync(volume);
        await Eventually.HoldsAsync(() => !Directory.Exists(volume.Spec!.Local!.Path), "the directory is gone");
    }

    private async Task<PersistentVolume> VolumeOfAsync(PersistentVolumeClaim claim)
    {
        var name = LocalVolumes.NameFor(claim.Metadata.Uid!);
        await Eventually.HoldsAsync(() => _api.Peek<PersistentVolume>(null, name) is not null, "a volume is made");
        return _api.Peek<PersistentVolume>(null, name)!;
    }

    /// <summary>Deletes the claim, and says so of the volume as the volume controller does.</summary>
    private async Task ReleaseAsync(PersistentVolume volume)
    {
        _api.Remove<PersistentVolumeClaim>("default", volume.Spec!.ClaimRef!.Name!);
        var released = _api.Peek<PersistentVolume>(null, volume.Metadata.Name!)!;
        released.Status = new PersistentVolumeStatus { Phase = "Released" };
        await _api.UpdateStatusAsync(released, TestContext.Current.CancellationToken);
    }

    private void Start()
    {
        foreach (var (name, policy) in new[] { ("local", "Delete"), ("kept", "Retain") })
        {
            _api.Seed(new StorageClass { Metadata = new ObjectMeta { Name = name }, Provisioner = LocalVolumes.Provisioner, ReclaimPolicy = policy, VolumeBindingMode = "WaitForFirstConsumer" });
        }

        _stop.Dispose();
        _stop = new CancellationTokenSource();
        var informers = new InformerFactory(_api, NullLoggerFactory.Instance, TimeProvider.System);
        var directories = new LocalVolumeDirectories(Root, new(new() { NodeName = Node }) { SpaceOf = _ => (_total, _free) });
        var provisioner = new LocalVolumeProvisioner(Node, directories, _mounted, _api, informers, this, TimeProvider.System, NullLogger<LocalVolumeProvisioner>.Instance, _sizes.GetValueOrDefault);
        _running = Task.WhenAll(informers.RunAsync(_stop.Token), provisioner.RunAsync(_stop.Token));
    }

    private async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
