using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Node.V1;
using Trireme.Client;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>What a kubelet found once it finds again after its own restart, while no API server can be reached.</summary>
public sealed class PersistentVolumesTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task The_volume_of_a_claim_is_kept_until_its_pod_is_gone()
    {
        _api.AddClaim("data", new PersistentVolumeSpec { Local = new LocalVolumeSource { Path = "/disk" } });
        var found = await FindAsync(Volumes());
        _api.Unreachable = true;
        var restarted = Volumes();

        Assert.Equal(new HostVolume("/disk", HostPathType.Directory, IsManaged: true, 1 << 30) { VolumeName = "pv-data", Claim = new("default", "data") }, found);
        Assert.Equal(found, await FindAsync(restarted));
        restarted.Release("uid-1");
        await Assert.ThrowsAsync<ApiUnavailableException>(() => FindAsync(restarted));

        PersistentVolumes Volumes() => new(_api, new CheckpointStore(_directory.Path));
        static Task<HostVolume> FindAsync(PersistentVolumes volumes) => volumes.FindPathAsync(Pods.Make("a"), "data", false, TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task A_claim_that_names_the_volume_of_another_gets_nothing()
    {
        _api.AddClaim("data", new PersistentVolumeSpec { HostPath = new HostPathVolumeSource { Path = "/disk" } }, boundTo: "other");

        await Assert.ThrowsAsync<VolumeException>(
            () => new PersistentVolumes(_api, new CheckpointStore(_directory.Path)).FindPathAsync(Pods.Make("a"), "data", false, TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData("../../planted")]
    [InlineData("/planted")]
    public async Task The_name_of_a_claim_leads_to_no_file_of_a_pod(string name)
    {
        // A pod's own volume lies near the checkpoints, and what is in it is the pod's word.
        var store = new CheckpointStore(_directory["checkpoints"]);
        await File.WriteAllTextAsync(_directory["planted.json"], """{"metadata":{"name":"x"},"spec":{"local":{"path":"/etc"}}}""", TestContext.Current.CancellationToken);
        var claim = name[0] == '/' ? _directory["planted"] : "../../../planted";

        await Assert.ThrowsAnyAsync<Exception>(() => new PersistentVolumes(_api, store).FindPathAsync(Pods.Make("a"), claim, false, TestContext.Current.CancellationToken));
        Assert.Null(store.Load(claim + ".json"));
        store.Delete(claim + ".json");
        Assert.True(File.Exists(_directory["planted.json"]));
    }

    [Fact]
    public async Task The_handler_of_a_runtime_class_is_kept()
    {
        _api.Seed(new RuntimeClass { Metadata = new() { Name = "sandboxed" }, Handler = "gvisor" });
        Assert.Equal("gvisor", await HandlerAsync("sandboxed"));

        _api.Unreachable = true;

        Assert.Equal("gvisor", await HandlerAsync("sandboxed"));
        await Assert.ThrowsAsync<ApiUnavailableException>(() => HandlerAsync("other"));

        Task<string> HandlerAsync(string name)
        {
            var pod = Pods.Make("a");
            pod.Spec!.RuntimeClassName = name;
            return new RuntimeClasses(_api, new CheckpointStore(_directory.Path)).HandlerOfAsync(pod, TestContext.Current.CancellationToken);
        }
    }
}
