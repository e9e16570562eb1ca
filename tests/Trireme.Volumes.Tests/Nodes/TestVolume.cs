using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>A volume in the shared Ceph cluster, with the controller's operations on it.</summary>
internal sealed class TestVolume(TestCeph cluster, VolumeHandle handle) : IDisposable
{
    public CephClient Client { get; } =
        new(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring)) { Timeout = TimeSpan.FromMinutes(1) };

    public VolumeHandle Handle => handle;

    public PersistentVolumeSpec Spec { get; } =
        new()
        {
            Csi = new() { Driver = ReplicatedStorage.Driver, VolumeHandle = handle.ToString() },
        };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Creates an image that is attached to node "a".</summary>
    public static async Task<TestVolume> CreateImageAsync(string size = "16M")
    {
        var volume = new TestVolume(await TestCeph.GetAsync(), new(VolumeKind.Rbd, TestCeph.UniqueName("node")));
        await volume.RbdAsync("create", "--size", size, "--image-feature", CephNames.ImageFeatures);
        await volume.AttachAsync("a");
        return volume;
    }

    /// <summary>Creates a CephFS volume of 64 MiB that is attached to nodes "a" and "b".</summary>
    public static async Task<TestVolume> CreateSharedAsync()
    {
        var ceph = await TestCeph.GetAsync();
        await ceph.StartFileSystemAsync();
        var name = TestCeph.UniqueName("node");
        var volume = new TestVolume(ceph, new(VolumeKind.CephFs, name));
        await ceph.RunAsync("ceph", "fs", "subvolume", "create", TestCeph.FileSystem, name, $"{64 << 20}");
        var path = await ceph.RunAsync("ceph", "fs", "subvolume", "getpath", TestCeph.FileSystem, name);
        volume.Spec.AccessModes = [PersistentVolumeAccessMode.ReadWriteMany];
        volume.Spec.Csi!.VolumeAttributes = new() { [CephNames.PathAttribute] = path.Trim() };
        await volume.AttachAsync("a", "b");
        return volume;
    }

    public Task<string> RbdAsync(string command, params string[] arguments) =>
        Client.RbdAsync([.. command.Split(' '), handle.ImageSpec, .. arguments], Token);

    /// <summary>Attaches the volume to these nodes, and fences all others.</summary>
    public Task AttachAsync(params string[] nodes) =>
        new VolumeAccess(Client).GrantAsync(handle, _ => Task.FromResult<IReadOnlyList<string>>(nodes), Token);

    /// <summary>The clients that their nodes have cleaned up, and that may leave the blocklist.</summary>
    public Task<IReadOnlyList<string>> ReleasedClientsAsync() =>
        new VolumeAccess(Client).UnblockReleasedAsync([], Token);

    public void Dispose() => Client.Dispose();
}
