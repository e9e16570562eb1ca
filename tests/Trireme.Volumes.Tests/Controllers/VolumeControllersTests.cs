using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Ceph;
using Trireme.TestKit;
using Trireme.Volumes.Controllers;

namespace Trireme.Volumes.Tests.Controllers;

public sealed class VolumeControllersTests(RunningControllers cluster) : IClassFixture<RunningControllers>
{
    private const string Grow = """{"spec": {"resources": {"requests": {"storage": "8Mi"}}}}""";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_snapshot_keeps_its_data_after_the_volume_is_changed_and_deleted()
    {
        var volume = await cluster.ProvisionAsync("db");
        await FillAsync(volume);
        var before = await RbdAsync("export", volume.ImageSpec, "-");
        Assert.StartsWith("fill", before, StringComparison.Ordinal);
        var snapshot = await cluster.SnapshotAsync("db");
        await RbdAsync("bench", volume.ImageSpec, "--io-type=write", "--io-total=4K");
        await cluster.ReleaseAsync("db", volume);
        await cluster.UntilAsync<PersistentVolume>(volume.Name, found => found is null);
        await Eventually.HoldsAsync(
            async () => !(await RbdAsync("ls", TestCeph.Pool)).Split('\n').Contains(volume.Name),
            "the image is erased"
        );

        var restored = await cluster.ProvisionAsync(
            "restored",
            source: new()
            {
                ApiGroup = SnapshotObject.Group,
                Kind = "VolumeSnapshot",
                Name = "db",
            }
        );
        await cluster.DeleteAsync<VolumeSnapshot>("db");
        await cluster.UntilAsync<VolumeSnapshotContent>(snapshot.ContentName, found => found is null);

        Assert.Equal(before, await RbdAsync("export", restored.ImageSpec, "-"));
        Assert.Equal("default/restored\n", await RbdAsync("image-meta", "get", restored.ImageSpec, CephNames.ClaimKey));
        Assert.DoesNotContain(snapshot.Metadata.Uid!, await RbdAsync("ls", TestCeph.Pool), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("released", false)]
    [InlineData("held", true)]
    public async Task The_finalizers_of_Kubernetes_snapshot_controller_stay_only_while_it_holds_the_claim(
        string name,
        bool holdsClaim
    )
    {
        const string Prefix = "snapshot.storage.kubernetes.io";
        const string Foreign = "example.com/backup";
        string[] upstream =
        [
            $"{Prefix}/volumesnapshot-as-source-protection",
            $"{Prefix}/volumesnapshot-bound-protection",
        ];
        await cluster.ProvisionAsync(name);
        var snapshot = await cluster.SnapshotAsync(name);
        await cluster.PatchAsync<VolumeSnapshot>(name, Finalizers([SnapshotBinder.Finalizer, .. upstream, Foreign]));
        if (holdsClaim)
        {
            await cluster.PatchAsync<PersistentVolumeClaim>(name, Finalizers([$"{Prefix}/pvc-as-source-protection"]));
        }

        await cluster.Api.DeleteAsync<VolumeSnapshot>(RunningControllers.Namespace, name, null, Token);

        await cluster.UntilAsync<VolumeSnapshotContent>(snapshot.ContentName, found => found is null);
        var left = await cluster.UntilAsync<VolumeSnapshot>(name, found =>
            !found!.HasFinalizer(SnapshotBinder.Finalizer)
        );
        string[] expected = holdsClaim ? [.. upstream, Foreign] : [Foreign];
        Assert.Equal(expected, left.Metadata.Finalizers!);

        static string Finalizers(string[] names) =>
            $$"""{"metadata": {"finalizers": ["{{string.Join("\", \"", names)}}"]} }""";
    }

    [Fact]
    public async Task A_deleted_claim_stays_until_its_clone_is_bound()
    {
        await FillAsync(await cluster.ProvisionAsync("original"));
        var source = new TypedLocalObjectReference { Kind = "PersistentVolumeClaim", Name = "original" };
        var claim = await cluster.ClaimAsync("clone", "ReadWriteOnce", source);
        await cluster.UntilAsync<PersistentVolumeClaim>("original", IsProtected);

        await cluster.Api.DeleteAsync<PersistentVolumeClaim>(RunningControllers.Namespace, "original", null, Token);
        await cluster.UntilAsync<PersistentVolume>(VolumePlan.NameOf(claim), found => found is not null);
        Assert.True(IsProtected(cluster.Api.Peek<PersistentVolumeClaim>(RunningControllers.Namespace, "original")));

        var clone = await cluster.BindAsync(claim);
        await cluster.UntilAsync<PersistentVolumeClaim>("original", found => !IsProtected(found));
        Assert.StartsWith("fill", await RbdAsync("export", clone.ImageSpec, "-"), StringComparison.Ordinal);

        static bool IsProtected(PersistentVolumeClaim? found) => found?.HasFinalizer(CloneProtector.Finalizer) == true;
    }

    [Fact]
    public async Task An_image_grows_and_the_claim_waits_for_the_node()
    {
        var volume = await cluster.ProvisionAsync("growing");

        await cluster.PatchAsync<PersistentVolumeClaim>("growing", Grow);

        var claim = await cluster.UntilAsync<PersistentVolumeClaim>("growing", found =>
            found!.Status!.AllocatedResourceStatuses is not null
        );
        Assert.Equal("NodeResizePending", claim.Status!.AllocatedResourceStatuses!["storage"]);
        Assert.Contains("size 8 MiB", await RbdAsync("info", volume.ImageSpec), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_shared_volume_grows_attaches_twice_and_is_deleted_with_its_snapshot()
    {
        await (await TestCeph.GetAsync()).StartFileSystemAsync();
        var volume = await cluster.ProvisionAsync("shared", "ReadWriteMany");
        await cluster.PatchAsync<PersistentVolumeClaim>("shared", Grow);
        await cluster.UntilAsync<PersistentVolumeClaim>("shared", found =>
            found!.Status!.Capacity!["storage"] == "8Mi"
        );
        var snapshot = await cluster.SnapshotAsync("shared");
        Assert.Equal("8Mi", snapshot.Text("status", "restoreSize"));
        foreach (
            var attachment in await Task.WhenAll(cluster.AttachAsync(volume, "a"), cluster.AttachAsync(volume, "b"))
        )
        {
            Assert.True(attachment.Status!.Attached);
            await cluster.DeleteAsync<VolumeAttachment>(attachment.Metadata.Name!);
        }

        await cluster.ReleaseAsync("shared", volume);
        await cluster.UntilAsync<PersistentVolume>(volume.Name, found => found is null);
        await cluster.DeleteAsync<VolumeSnapshot>("shared");
        await cluster.UntilAsync<VolumeSnapshotContent>(snapshot.ContentName, found => found is null);

        var list = new CephCommand("fs subvolume ls") { ["vol_name"] = TestCeph.FileSystem };
        await Eventually.HoldsAsync(
            async () => !(await cluster.Ceph.RunAsync(list, Token)).Contains(volume.Name, StringComparison.Ordinal),
            "the manager purges the subvolume"
        );
    }

    [Theory]
    [InlineData("detached")]
    [InlineData("vanished")]
    public async Task A_second_node_is_attached_only_after_the_first_is_fenced(string fate)
    {
        var volume = await cluster.ProvisionAsync(fate);
        var first = await cluster.AttachAsync(volume, "a");
        using var writer = await CephWriter.OpenAsync();
        Assert.True(await new VolumeAccess(cluster.Ceph).RegisterAsync(volume, "a", writer.Address, Token));
        var second = await cluster.AttachAsync(volume, "b");
        Assert.False(second.Status!.Attached);
        Assert.True(await writer.WriteAsync());

        if (fate == "detached")
        {
            await cluster.DeleteAsync<VolumeAttachment>(first.Metadata.Name!);
        }
        else
        {
            cluster.Api.Remove<VolumeAttachment>(null, first.Metadata.Name!);
        }

        await cluster.UntilAsync<VolumeAttachment>(second.Metadata.Name!, found => found!.Status is { Attached: true });
        Assert.False(await writer.WriteAsync());
    }

    [Fact]
    public async Task A_released_volume_is_kept_while_Ceph_has_it_attached()
    {
        var volume = await cluster.ProvisionAsync("reused");
        await new VolumeAccess(cluster.Ceph).GrantAsync(
            volume,
            _ => Task.FromResult<IReadOnlyList<string>>(["a"]),
            Token
        );

        await cluster.ReleaseAsync("reused", volume);

        await Eventually.HoldsAsync(
            () => cluster.Log.All.Any(line => line.Contains("never detached", StringComparison.Ordinal)),
            "the deletion is refused"
        );
        Assert.Contains(volume.Name, await RbdAsync("ls", TestCeph.Pool), StringComparison.Ordinal);

        await cluster.PatchAsync<PersistentVolume>(
            volume.Name,
            """{"metadata": {"annotations": {"trireme.dev/delete-orphan": "true"}}}"""
        );
        await cluster.UntilAsync<PersistentVolume>(volume.Name, found => found is null);
    }

    [Fact]
    public async Task A_released_volume_is_kept_while_a_recreated_claim_names_it()
    {
        var volume = await cluster.ProvisionAsync("recreated");
        await cluster.PatchAsync<PersistentVolume>(volume.Name, """{"spec": {"claimRef": {"uid": "saved"}}}""");
        var before = ClaimReads();

        await cluster.PatchAsync<PersistentVolume>(volume.Name, """{"status": {"phase": "Released"}}""", "status");

        await Eventually.HoldsAsync(() => IsDeleted() || ClaimReads() > before + 2, "the volume is checked repeatedly");
        Assert.Contains(volume.Name, await RbdAsync("ls", TestCeph.Pool), StringComparison.Ordinal);
        cluster.Api.Remove<PersistentVolumeClaim>(RunningControllers.Namespace, "recreated");
        await Eventually.HoldsAsync(IsDeleted, "the volume goes with the claim");

        int ClaimReads() => cluster.Api.Requests.Count(request => request is { Verb: "get", Key.Name: "recreated" });

        bool IsDeleted() =>
            cluster.Api.Peek<PersistentVolume>(null, volume.Name) is not { Metadata.DeletionTimestamp: null };
    }

    private Task<string> RbdAsync(params string[] arguments) => cluster.Ceph.RbdAsync(arguments, Token);

    private async Task FillAsync(VolumeHandle volume)
    {
        var info = await cluster.Ceph.QueryRbdAsync(["info", volume.ImageSpec], Token);
        using var directory = new TempDirectory();
        var file = Path.Combine(directory.Path, "data");
        await File.WriteAllTextAsync(file, "fill", Token);
        var firstObject = $"{info.GetProperty("block_name_prefix").GetString()}.{0:x16}";
        await (await TestCeph.GetAsync()).RunAsync("rados", "--pool", TestCeph.Pool, "put", firstObject, file);
    }
}
