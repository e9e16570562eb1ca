using System.Diagnostics;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.Kubelet.Tests.RealRuntime;

/// <summary>What authors of pods without privileges try to get out of a machine.</summary>
public sealed class HostilePodTests : OnContainerd
{
    [Fact]
    public async Task A_termination_message_shows_no_file_of_the_machine()
    {
        var secret = Path.Combine(Containerd.Directory, "ca.key");
        File.WriteAllText(secret, "the key of the authority");
        Rig.Run("reader", spec =>
        {
            spec.RestartPolicy = RestartPolicy.Never;
            spec.Volumes = [new Volume { Name = "shared", EmptyDir = new EmptyDirVolumeSource() }];
            spec.InitContainers = [Container("before", "busybox mkdir /d/dir; touch /d/dir/x")];
            spec.InitContainers[0].VolumeMounts = [new VolumeMount { Name = "shared", MountPath = "/d" }];
            spec.Containers = [Container("main", $"busybox mv /d/dir /d/old; busybox mkdir /d/dir; busybox ln -s {secret} /d/dir/x; busybox readlink /d/dir/x; exit 1")];
            spec.Containers[0].TerminationMessagePath = "/msg";
            spec.Containers[0].VolumeMounts =
                [new VolumeMount { Name = "shared", MountPath = "/msg", SubPath = "dir/x" }, new VolumeMount { Name = "shared", MountPath = "/d" }];
        });

        var ended = await Rig.UntilAsync("reader", p => p.Status?.Phase == PodPhase.Failed, "the pod has ended");

        Assert.Equal((1, null), (Status(ended).State!.Terminated!.ExitCode, Status(ended).State!.Terminated!.Message));
        Assert.Equal(secret + "\n", (await Rig.GetAsync("/containerLogs/default/reader/main")).Body);
    }

    [Fact]
    public async Task A_container_gets_its_part_of_a_volume_again_after_each_restart_and_nothing_stays_mounted()
    {
        Rig.Run("parts", spec =>
        {
            spec.Volumes = [new Volume { Name = "data", EmptyDir = new EmptyDirVolumeSource() }];
            spec.Containers = [Container("main", "echo run >> /part/runs; trap 'exit 1' TERM; while ! test -e /part/end; do sleep 0.1; done; rm /part/end; exit 1")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/part", SubPath = "one/two" }];
        });
        var pod = await Rig.UntilReadyAsync("parts");
        var part = Path.Combine(Rig.Root, "pods", pod.Uid(), "volumes/kubernetes.io~empty-dir/data/one/two");
        Assert.Empty(MountPoints.Below(Path.Combine(Rig.Root, "pods")));

        await Rig.StopAsync();
        Containerd.Kill();
        await Containerd.StartProcessAsync();
        Rig.Start();
        File.WriteAllText(Path.Combine(part, "end"), "");

        await Rig.UntilAsync("parts", p => Status(p) is { RestartCount: 1, Ready: true }, "the container was restarted");
        await Eventually.HoldsAsync(() => File.ReadAllText(Path.Combine(part, "runs")) == "run\nrun\n", "both runs wrote to the same place");
        Assert.Empty(MountPoints.Below(Path.Combine(Rig.Root, "pods")));
    }

    /// <summary>A copy of the disk, of a snapshot or a backup, has nothing of what pods were entrusted with.</summary>
    [Fact]
    public async Task Secrets_and_tokens_of_pods_are_not_on_the_disk_and_outlive_the_kubelet()
    {
        Rig.Api.Seed(new Secret { Metadata = new ObjectMeta { Name = "password", Namespace = "default" }, Data = new() { ["value"] = "correct horse"u8.ToArray() } });
        Rig.Api.Seed(new ServiceAccount { Metadata = new ObjectMeta { Name = "default", Namespace = "default" } });
        Rig.Run("trusted", spec =>
        {
            spec.ServiceAccountName = "default";
            spec.Volumes =
            [
                new Volume { Name = "secret", Secret = new SecretVolumeSource { SecretName = "password" } },
                new Volume
                {
                    Name = "projected",
                    Projected = new ProjectedVolumeSource
                    {
                        Sources =
                        [
                            new VolumeProjection { Secret = new SecretProjection { Name = "password" } },
                            new VolumeProjection { ServiceAccountToken = new ServiceAccountTokenProjection { Path = "token" } },
                        ],
                    },
                },
            ];
            spec.Containers = [Container("main", "cat /secret/value /projected/value; while ! test -e /tmp/end; do sleep 0.1; done")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "secret", MountPath = "/secret" }, new VolumeMount { Name = "projected", MountPath = "/projected" }];
        });
        var pod = await Rig.UntilReadyAsync("trusted");
        var token = File.ReadAllText(Path.Combine(Rig.Root, "memory/volumes", pod.Uid(), "projected/token"));

        Assert.NotEmpty(token);
        string[] secrets = ["correct horse", Convert.ToBase64String("correct horse"u8), token];
        Assert.Empty(FilesOnDisk(secrets));

        await Rig.StopAsync();
        var old = Directory.CreateDirectory(Path.Combine(Rig.Root, "checkpoints/objects/secrets/default")).FullName;
        File.WriteAllText(Path.Combine(old, "kept-by-an-earlier-version.json"), "correct horse");
        Assert.Single(FilesOnDisk(secrets));
        Rig.Api.Unreachable = true;
        Rig.Start();
        using var cri = new Cri.CriClient(Containerd.Socket, TimeProvider.System);
        await cri.ExecSyncAsync(ContainerId("trusted"), ["touch", "/tmp/end"], TimeSpan.FromSeconds(10), CancellationToken.None);
        await Eventually.HoldsAsync(async () => (await cri.ListContainersAsync(null, CancellationToken.None)).Any(c =>
            c.Metadata.Attempt == 1 && c.State == Kubelet.Cri.V1.ContainerState.ContainerRunning), "it was restarted while the API was away");
        Rig.Api.Unreachable = false;
        Assert.Equal("correct horsecorrect horse", (await Rig.GetAsync("/containerLogs/default/trusted/main?previous=true")).Body);
        Assert.Empty(FilesOnDisk(secrets));
    }

    [Fact]
    public async Task A_pod_cannot_take_all_processes_of_the_machine()
    {
        Rig.Run("bomb", spec => spec.Containers = [Container("main", "i=0; while [ $i -lt 400 ]; do sleep 1000 & i=$((i+1)); done; wait")]);

        var ended = await Rig.UntilAsync("bomb", p => Status(p).LastState?.Terminated is not null, "the shell gave up");

        Assert.NotEqual(0, Status(ended).LastState!.Terminated!.ExitCode);
        Assert.Contains("can't fork", (await Rig.GetAsync("/containerLogs/default/bomb/main?previous=true")).Body, StringComparison.Ordinal);
    }

    /// <summary>Files that a copy of the disk has, with one of the texts in them: the pods' own logs aside.</summary>
    private List<string> FilesOnDisk(params string[] texts)
    {
        // Bound without what is mounted below: the view that a copy of the disk gives.
        var disk = Directory.CreateDirectory(Path.Combine(Containerd.Directory, "copy")).FullName;
        Os.Linux.Bind(Containerd.Directory, disk, shared: false);
        try
        {
            using var grep = Process.Start(new ProcessStartInfo(
                "grep", ["-rlaF", "--exclude-dir=logs", .. texts.SelectMany(t => new[] { "-e", t }), disk]) { RedirectStandardOutput = true })!;
            var found = grep.StandardOutput.ReadToEnd();
            grep.WaitForExit();
            return [.. found.Split('\n', StringSplitOptions.RemoveEmptyEntries)];
        }
        finally
        {
            Os.Linux.TryUnbind(disk);
        }
    }
}
