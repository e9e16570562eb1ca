using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.RealRuntime;

public sealed class NestedMountTests : OnContainerd
{
    [Fact]
    public async Task Volumes_are_mounted_inside_the_read_only_volumes_of_config_maps()
    {
        Rig.Api.Seed(Settings("outer"));
        Rig.Api.Seed(Settings("inner"));
        Rig.Run("nested", spec =>
        {
            const string Script =
                "cd /settings; echo scratch > more/inner/tmp/name; cat name more/inner/name more/inner/tmp/name";
            spec.Volumes = [VolumeOf("outer"), VolumeOf("inner"), new Volume { Name = "scratch", EmptyDir = new() }];
            spec.Containers = [Container("main", $"{Script}; sleep 1000")];
            spec.Containers[0].VolumeMounts =
            [
                new VolumeMount { Name = "scratch", MountPath = "/settings/more/inner/tmp" },
                new VolumeMount { Name = "outer", MountPath = "/settings/" },
                new VolumeMount { Name = "inner", MountPath = "/settings/more/inner" },
            ];
        });

        await Rig.UntilReadyAsync("nested");

        await Eventually.HoldsAsync(
            async () =>
                await Rig.GetAsync("/containerLogs/default/nested/main")
                    is (HttpStatusCode.OK, "outer\ninner\nscratch\n"),
            "the container has read each volume"
        );
    }

    private static ConfigMap Settings(string name) =>
        new()
        {
            Metadata = new() { Name = name, Namespace = "default" },
            Data = new() { ["name"] = $"{name}\n" },
        };

    private static Volume VolumeOf(string name) =>
        new()
        {
            Name = name,
            ConfigMap = new() { Name = name },
        };
}
