using Trireme.Ceph.Mounts;
using Trireme.TestKit;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>Results that must not depend on the version or the settings of a host's tools.</summary>
public sealed class HostToolTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_new_ext4_volume_ignores_the_features_that_the_host_prefers()
    {
        using var folder = new TempDirectory();
        await File.WriteAllTextAsync(
            folder["conf"],
            "[fs_types]\next4 = {\nfeatures = extent,orphan_file,has_journal\n}\nsmall = {\n}\n",
            Token
        );
        await HostTool.RunAsync(["truncate", "--size=32M", folder["image"]], Token);
        var command = await PortableFormat.CommandAsync(FileSystemType.Ext4, folder["image"], Token);

        await HostTool.RunAsync(["env", $"MKE2FS_CONFIG={folder["conf"]}", .. command], Token);

        var header = (await HostTool.TryAsync(["dumpe2fs", "-h", folder["image"]], Token)).Output;
        Assert.Contains("metadata_csum", header, StringComparison.Ordinal);
        Assert.DoesNotContain("orphan_file", header, StringComparison.Ordinal);
    }

    [Fact]
    public void Xfs_features_that_old_kernels_lack_are_turned_off()
    {
        const string Usage = """
            /* metadata */ [-m crc=0|1,uuid=xxx,reflink=0|1,
                metadir=0|1]
            /* inode size */ [-i perblock=n|size=num,attr=0|1|2,nrext64=0|1]
            /* naming */ [-n size=num,version=2|ci,ftype=0|1,parent=0|1]]
            """;

        Assert.Equal("-m metadir=0 -i nrext64=0 -n parent=0", string.Join(' ', PortableFormat.XfsOptions(Usage)));
        Assert.Throws<IOException>(() => PortableFormat.XfsOptions("mkfs.xfs: not found"));
    }

    [Fact]
    public async Task A_sync_fails_when_the_kernel_says_so_and_a_broken_helper_is_no_verdict()
    {
        using var folder = new TempDirectory();
        var timeout = TimeSpan.FromMinutes(5);

        Assert.Equal(SyncOutcome.Written, await TestProbeWorker.Sync.RunAsync("/dev/shm", timeout, Token));
        Assert.Equal(SyncOutcome.Failed, await TestProbeWorker.Sync.RunAsync(folder["missing"], timeout, Token));
        await Assert.ThrowsAsync<IOException>(() => new VolumeSync(["false"]).RunAsync(folder.Path, timeout, Token));
    }
}
