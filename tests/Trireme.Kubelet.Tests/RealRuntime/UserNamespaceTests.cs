using System.Globalization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Tests.RealRuntime;

/// <summary>Pods whose root is nobody on the machine.</summary>
public sealed class UserNamespaceTests : OnContainerd
{
    [Fact]
    public async Task Pods_with_users_of_their_own_share_none_and_own_their_volumes_also_after_a_restart_of_the_kubelet()
    {
        Run("first");
        var first = await FirstIdAsync("first");
        await Rig.StopAsync();
        Rig.Start();
        Run("second");
        var second = await FirstIdAsync("second");

        Assert.True(first >= 65536 && second >= 65536 && first != second, $"{first} and {second}");

        void Run(string name) => Rig.Run(name, spec =>
        {
            spec.HostUsers = false;
            spec.HostNetwork = false;
            spec.Volumes = [new Volume { Name = "data", EmptyDir = new EmptyDirVolumeSource() }, new Volume { Name = "fast", EmptyDir = new EmptyDirVolumeSource { Medium = "Memory" } }];
            spec.Containers =
                [Container("main", "cat /proc/self/uid_map; echo x > /data/file; echo x > /fast/file; busybox stat -c %u /data/file /fast/file /etc/hosts; while true; do sleep 1; done")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/data" }, new VolumeMount { Name = "fast", MountPath = "/fast" }];
        });
    }

    /// <summary>The machine's number of the pod's root.</summary>
    private async Task<long> FirstIdAsync(string pod)
    {
        await Rig.UntilReadyAsync(pod);
        var words = (await Rig.GetAsync($"/containerLogs/default/{pod}/main")).Body.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(["0", "65536", "0", "0", "0"], [words[0], .. words[2..]]);
        return long.Parse(words[1], CultureInfo.InvariantCulture);
    }
}
