using System.Net;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.Kubelet.Tests.RealRuntime;

/// <summary>What the kernel gives to a pod that is resized, and a look into it.</summary>
public sealed class ResizeTests : OnContainerd
{
    // The settings of the container itself, on either version of cgroups.
    private const string Limits = "cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null || cat /sys/fs/cgroup/cpu.max /sys/fs/cgroup/memory.max";

    [Fact]
    public async Task A_pod_is_resized_while_it_runs_and_looked_into()
    {
        var pod = Rig.Run("elastic", spec =>
        {
            spec.Containers = [Container("main", "sleep 1000")];
            spec.Containers[0].Resources = Of("100m", "32Mi");
        });
        await Rig.UntilReadyAsync("elastic");
        var id = ContainerId("elastic");

        await ChangeAsync("resize", Resources("200m", "64Mi"));
        await Rig.UntilAsync("elastic", p => Status(p).Resources?.Limits?["memory"].ToString() == "64Mi", "the container has more memory");
        await ChangeAsync("resize", Resources("50m", "16Mi"));
        await Rig.UntilAsync("elastic", p => Status(p).Resources?.Limits?["memory"].ToString() == "16Mi" && Resizes(p) == 0, "the container has less memory");
        Assert.Equal(id, ContainerId("elastic"));

        await ChangeAsync("ephemeralcontainers", $$$"""
            {"spec":{"ephemeralContainers":[{"name":"debug","image":"{{{ContainerdProcess.Image}}}","imagePullPolicy":"IfNotPresent","targetContainerName":"main",
            "command":["sh","-c","chroot /proc/1/root sh -c '{{{Limits}}}'; sleep 1000"]}]}}
            """);
        await Rig.UntilAsync("elastic", p => p.Status?.EphemeralContainerStatuses?[0].State?.Running is not null, "somebody looks into the pod");
        await Eventually.HoldsAsync(
            async () => await Rig.GetAsync("/containerLogs/default/elastic/debug") is (HttpStatusCode.OK, var text)
                && text.Contains("5000", StringComparison.Ordinal) && text.Contains("16777216", StringComparison.Ordinal),
            "the kernel has the new limits");
    }

    private Task ChangeAsync(string subresource, string patch) =>
        Rig.Api.PatchAsync<Pod>("default", "elastic", Patch.StrategicMerge(Encoding.UTF8.GetBytes(patch)), subresource, TestContext.Current.CancellationToken);

    private static string Resources(string cpu, string memory)
    {
        var amounts = $$"""{"cpu":"{{cpu}}","memory":"{{memory}}"}""";
        return $$$"""{"spec":{"containers":[{"name":"main","resources":{"requests":{{{amounts}}},"limits":{{{amounts}}}}}]}}""";
    }

    private static int Resizes(Pod pod) => pod.Status!.Conditions!.Count(c => c.Type!.StartsWith("PodResize", StringComparison.Ordinal));

    private static ResourceRequirements Of(string cpu, string memory) => new()
    {
        Requests = new() { ["cpu"] = cpu, ["memory"] = memory },
        Limits = new() { ["cpu"] = cpu, ["memory"] = memory },
    };
}
