using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives.Processes;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>A script stands in for mount.nfs, which needs a kernel module. eng/kernel-volumes runs it.</summary>
public sealed class NfsVolumeTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private KubeletPaths Paths => new(_directory["kubelet"], _directory["logs"]);

    public async ValueTask DisposeAsync()
    {
        Assert.All(MountPoints.Below(_directory.Path), mount => Assert.True(Linux.TryUnmount(mount)));
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("nas", false, "", "nas:/a b|/m|-o|retry=0")]
    [InlineData("fd00::1", true, "rw, bg,vers=4.1", "[fd00::1]:/a b|/m|-o|retry=0,rw,vers=4.1,ro")]
    [InlineData("[fd00::1]", false, "retry=1", "[fd00::1]:/a b|/m|-o|retry=0,retry=1")]
    public void The_arguments_name_the_export_and_its_options(
        string server,
        bool readOnly,
        string options,
        string expected
    ) => Assert.Equal(expected.Split('|'), new NfsExport(server, "/a b", readOnly, options).MountArguments("/m"));

    [Theory]
    [InlineData("", "/")]
    [InlineData("-oremount", "/")]
    [InlineData("nas:2049", "/")]
    [InlineData("nas,other", "/")]
    [InlineData("nas", "export")]
    [InlineData("nas", "/a\nb")]
    public void An_invalid_export_is_refused(string server, string path) =>
        Assert.Throws<VolumeException>(() => new NfsExport(server, path, false).MountArguments("/m"));

    [Theory]
    [InlineData(null, "install nfs-common")]
    [InlineData("echo access denied >&2; exit 32", "cannot mount nas:/export: access denied")]
    [InlineData("exit 0", "mounted nothing")]
    public async Task A_pod_never_gets_an_unmounted_directory(string? script, string message)
    {
        if (script is not null)
        {
            await InstallAsync(script);
        }

        var pod = PodWith(
            new()
            {
                Name = "data",
                Nfs = new() { Server = "nas", Path = "/export" },
            }
        );
        var error = await Assert.ThrowsAsync<VolumeException>(() => NewManager().MountAsync(pod, false, Token));

        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_claim_is_mounted_once_and_its_files_outlive_the_pod()
    {
        Directory.CreateDirectory(_directory["export/kept"]);
        await InstallAsync("""cd "${0%/*}"; echo "$1 $4" >> calls; mount --bind export "$2" """);
        _api.AddClaim(
            "data",
            new()
            {
                Nfs = new() { Server = "nas", Path = "/export" },
                MountOptions = ["hard", "vers=3"],
            }
        );
        var pod = PodWith(
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data", ReadOnly = true },
            }
        );
        var place = (await NewManager().MountAsync(pod, false, Token)).Places["data"];
        Assert.True(Directory.Exists(Path.Combine(place, "kept")));

        _api.Unreachable = true;
        await NewManager().MountAsync(pod, true, Token);
        Assert.Equal("nas:/export retry=0,hard,vers=3,ro\n", await File.ReadAllTextAsync(_directory["calls"], Token));

        await NewManager().TearDownAsync(pod.Uid(), wholePod: true, Token);
        Assert.False(Directory.Exists(Paths.Pod(pod.Uid())));
        Assert.True(Directory.Exists(_directory["export/kept"]));
    }

    private static Pod PodWith(Volume volume)
    {
        var pod = Pods.Make("main");
        pod.Spec!.Volumes = [volume];
        pod.Spec.Containers![0].VolumeMounts = [new VolumeMount { Name = volume.Name, MountPath = "/data" }];
        return pod;
    }

    // A child writes it: a file that this process has open while another test forks cannot be executed.
    private async Task InstallAsync(string script)
    {
        var install = new ChildProcess(
            "sh",
            ["-ec", "cat > \"$0\"; chmod +x \"$0\"", _directory["mount.nfs"]],
            Eventually.Limit
        )
        {
            Input = $"#!/bin/sh\n{script}\n",
        };
        Assert.Null((await install.RunAsync(Token)).Error);
    }

    private VolumeManager NewManager() =>
        new(
            Paths,
            payload: null!,
            new PersistentVolumes(_api, new CheckpointStore(Paths.Checkpoints)),
            0,
            TimeProvider.System,
            NullLogger<VolumeManager>.Instance
        )
        {
            Nfs = new(Paths, TimeProvider.System) { MountProgram = _directory["mount.nfs"] },
        };
}
