using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Tests.Workers;

/// <summary>The fake runtime has no recursive read-only mounts or strict groups.</summary>
public sealed class ContainerSettingsTests
{
    [Theory]
    [InlineData("Enabled", null, null, "requires recursiveReadOnly")]
    [InlineData(null, "Strict", null, "supplementalGroupsPolicy")]
    [InlineData(null, null, "$(EMPTY)", "missing value for EMPTY")]
    [InlineData(null, null, "a/$(UNSET)", "missing value for UNSET")]
    public async Task A_container_does_not_start_with_more_access_than_it_asked_for(
        string? recursive,
        string? groups,
        string? subPath,
        string message
    )
    {
        await using var rig = new SyncerRig();

        await rig.SyncAsync(PodWith(recursive, groups, subPath));

        Assert.Contains(message, rig.Main.State!.Waiting!.Message, StringComparison.Ordinal);
        Assert.Empty(rig.Cri.Configs("main"));
    }

    [Fact]
    public async Task IfPossible_falls_back_and_the_status_says_so()
    {
        await using var rig = new SyncerRig();

        await rig.SyncAsync(PodWith("IfPossible", null, null));

        Assert.False(Assert.Single(rig.Cri.Configs("main")).Mounts[0].RecursiveReadOnly);
        Assert.Equal("Disabled", Assert.Single(rig.Main.VolumeMounts!).RecursiveReadOnly);
    }

    private static Pod PodWith(string? recursive, string? groups, string? subPath)
    {
        var pod = Pods.Make("main");
        pod.Spec!.SecurityContext = new() { SupplementalGroupsPolicy = groups };
        pod.Spec.Volumes = [new() { Name = "data", EmptyDir = new() }];
        var container = pod.Spec.Containers![0];
        container.Env = [new() { Name = "EMPTY", Value = "" }];
        container.VolumeMounts =
        [
            new()
            {
                Name = "data",
                MountPath = "/data",
                ReadOnly = true,
                RecursiveReadOnly = recursive,
                SubPathExpr = subPath,
            },
        ];
        return pod;
    }
}
