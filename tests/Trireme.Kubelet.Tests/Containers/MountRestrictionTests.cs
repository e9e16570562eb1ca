using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Variables;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Containers;

public sealed class MountRestrictionTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();
    private readonly ContainerConfig _config = new()
    {
        Metadata = new(),
        Mounts =
        {
            new Mount
            {
                ContainerPath = "/data",
                HostPath = "/disk",
                Readonly = true,
            },
        },
    };

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("noexec", "noexec")]
    [InlineData("noatime, nosuid,nodev", "nodev,nosuid")]
    [InlineData("noexec,exec,suid,nosuid", "nosuid")]
    public async Task The_options_of_a_volume_reach_the_runtime(string options, string expected)
    {
        var restrictions = await ApplyAsync(options, "containerd://2.1.5");

        var file = Assert.Single(Directory.GetFiles(_directory["cdi"]));
        var spec = JsonNode.Parse(await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken))!;
        var device = spec["devices"]![0]!;
        var mount = device["containerEdits"]!["mounts"]![0]!;
        Assert.Equal($"{spec["kind"]}={device["name"]}", Assert.Single(_config.CdiDevices).Name);
        Assert.Equal("rbind,rprivate,ro," + expected, string.Join(',', mount["options"]!.AsArray()));
        restrictions.Release("uid");
        Assert.False(File.Exists(file));
    }

    [Fact]
    public async Task Other_options_need_nothing_from_the_runtime()
    {
        await ApplyAsync("hard,noatime", "containerd://1.6.20");

        Assert.Empty(_config.CdiDevices);
    }

    [Theory]
    [InlineData("containerd://1.7.24", false, "containerd 2")]
    [InlineData("containerd://2.1.5", true, "hostUsers")]
    public async Task An_option_that_cannot_be_enforced_is_refused(string runtime, bool mapsUsers, string reason)
    {
        _config.Mounts[0].UidMappings.AddRange(mapsUsers ? [new()] : []);

        var error = await Assert.ThrowsAsync<ContainerConfigException>(() => ApplyAsync("noexec", runtime));

        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private async Task<MountRestrictions> ApplyAsync(string options, string runtime)
    {
        _api.AddClaim(
            "data",
            new()
            {
                Nfs = new() { Server = "nas", Path = "/" },
                MountOptions = [options],
            }
        );
        var pod = new Pod
        {
            Metadata = new()
            {
                Name = "pod",
                Namespace = "default",
                Uid = "uid",
            },
            Spec = new()
            {
                Volumes =
                [
                    new()
                    {
                        Name = "data",
                        PersistentVolumeClaim = new() { ClaimName = "data" },
                    },
                ],
                Containers = [new() { Name = "app", VolumeMounts = [new() { Name = "data", MountPath = "/data" }] }],
            },
        };
        var claims = new PersistentVolumes(_api, new CheckpointStore(_directory["checkpoints"]));
        var restrictions = new MountRestrictions(claims, () => runtime, _directory["cdi"]);
        await restrictions.ApplyAsync(_config, pod, pod.Spec.Containers[0], TestContext.Current.CancellationToken);
        return restrictions;
    }
}
