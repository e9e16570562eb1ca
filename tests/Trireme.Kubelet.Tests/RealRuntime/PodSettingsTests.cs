using Trireme.Api.Models.Core.V1;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Tests.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.RealRuntime;

public sealed class PodSettingsTests : OnContainerd
{
    [Fact]
    public async Task Mount_options_and_groups_reach_the_container_and_its_status()
    {
        var directory = Path.Combine(Containerd.Directory, "data");
        Linux.MountMemory(Directory.CreateDirectory(directory + "/nested").FullName, "size=1m");
        await using var disk = await LoopDisk.CreateAsync(directory + ".img");
        Rig.Api.AddClaim("plain", new() { Local = new() { Path = directory } });
        Rig.Api.AddClaim(
            "noexec",
            new()
            {
                Local = new() { Path = directory },
                MountOptions = ["noexec"],
            }
        );
        Rig.Api.AddClaim(
            "options",
            new()
            {
                Local = new() { Path = directory },
                MountOptions = ["ro", "noatime"],
            }
        );
        Rig.Api.AddClaim(
            "device",
            new()
            {
                Local = new() { Path = disk.Device },
                MountOptions = ["noatime"],
            }
        );
        List<VolumeMount> mounts =
        [
            Mount("plain", "IfPossible"),
            Mount("noexec", "Enabled"),
            Mount("options"),
            Mount("device"),
        ];
        Rig.Run("app", spec =>
        {
            spec.RestartPolicy = RestartPolicy.Never;
            spec.SecurityContext = new()
            {
                RunAsGroup = 7,
                SupplementalGroups = [8],
                SupplementalGroupsPolicy = "Strict",
            };
            spec.Volumes = mounts.ConvertAll(m => new Volume
            {
                Name = m.Name,
                PersistentVolumeClaim = new() { ClaimName = m.Name },
            });
            spec.Containers = [Container("main", "cat /proc/mounts")];
            spec.Containers[0].VolumeMounts = mounts;
        });

        var status = Status(await Rig.UntilAsync("app", p => p.Status?.Phase == PodPhase.Succeeded, "the pod has run"));

        var (_, table) = await Rig.GetAsync("/containerLogs/default/app/main");
        Assert.Matches(" /plain/nested tmpfs ro,", table);
        Assert.Matches(" /noexec/nested tmpfs ro,", table);
        Assert.Matches(@" /noexec \S+ ro,\S*noexec", table);
        Assert.Matches(@" /options \S+ ro,\S*noatime", table);
        Assert.Matches(" /options/nested tmpfs rw,", table);
        Assert.Matches(" /device ext4 rw,noatime", table);
        Assert.Equal(["Enabled", "Enabled", null, null], status.VolumeMounts!.Select(m => m.RecursiveReadOnly));
        var user = status.User!.Linux!;
        Assert.Equal("0:7 7,8", $"{user.Uid}:{user.Gid} {string.Join(',', user.SupplementalGroups!)}");
        await Eventually.HoldsAsync(() => MountPoints.Below(Rig.Root + "/pods").Count == 0, "the device is unmounted");

        static VolumeMount Mount(string name, string? recursive = null) =>
            new()
            {
                Name = name,
                MountPath = "/" + name,
                ReadOnly = recursive is not null,
                RecursiveReadOnly = recursive,
            };
    }

    [Fact]
    public async Task The_previous_log_of_a_container_in_back_off_is_its_latest_crash()
    {
        const string Log = "/containerLogs/default/app/main";
        Rig.Run("app", spec => spec.Containers = [Container("main", "cat /proc/sys/kernel/random/uuid; exit 1")]);

        await Rig.UntilAsync("app", p => Status(p).State?.Waiting?.Reason == "CrashLoopBackOff", "the back-off");

        await Eventually.HoldsAsync(
            async () => await Rig.GetAsync(Log + "?previous=true") == await Rig.GetAsync(Log),
            "both logs are of the same run"
        );
    }

    [Fact]
    public async Task Readiness_is_reported_until_a_deleted_pod_exits()
    {
        Rig.Run("app", spec =>
        {
            spec.TerminationGracePeriodSeconds = 600;
            spec.Containers =
            [
                Container(
                    "main",
                    "trap 'rm -f /ready' TERM; touch /ready; until test -e /end; do sleep 0.1; done; exit 93"
                ),
            ];
            spec.Containers[0].ReadinessProbe = new()
            {
                Exec = new() { Command = ["test", "-e", "/ready"] },
                PeriodSeconds = 1,
                FailureThreshold = 1,
                TimeoutSeconds = 30,
            };
        });
        await Rig.UntilReadyAsync("app");

        await Rig.DeleteAsync("app");

        var unready = await Rig.UntilAsync("app", p => !Status(p).Ready, "the pod is not ready");
        Assert.NotNull(Status(unready).State!.Running);
        using var cri = new CriClient(Containerd.Socket, TimeProvider.System);
        await cri.ExecSyncAsync(ContainerId("app"), ["touch", "/end"], Eventually.Limit, CancellationToken.None);
        await Rig.UntilGoneAsync("app");
        Assert.Contains(
            """kubelet_terminated_containers_total{container_type="container",exit_code="93",reason="Error"} 1""",
            (await Rig.GetAsync("/metrics")).Body.Split('\n')
        );
        Assert.Contains(
            """kubernetes_healthcheck{name="pleg",type="healthz"} 1""",
            (await Rig.GetAsync("/metrics/slis")).Body.Split('\n')
        );
    }
}
