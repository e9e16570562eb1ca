using System.Runtime.InteropServices;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed partial class SubPathTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly KubeletPaths _paths;
    private readonly SubPaths _subPaths;

    public SubPathTests()
    {
        _paths = new KubeletPaths(_directory["kubelet"], _directory["logs"]);
        _subPaths = new SubPaths(_paths);
        Directory.CreateDirectory(Volume);
    }

    private string Volume => _directory["v"];

    public void Dispose()
    {
        _subPaths.Release("uid-1");
        _directory.Dispose();
    }

    [Fact]
    public void A_sub_path_follows_links_inside_the_volume_only()
    {
        Directory.CreateDirectory(Path.Combine(Volume, "real/deep"));
        Directory.CreateSymbolicLink(Path.Combine(Volume, "inside"), "real/deep");
        Directory.CreateSymbolicLink(Path.Combine(Volume, "real/back"), "../real");
        Directory.CreateSymbolicLink(Path.Combine(Volume, "outside"), "../../etc");
        Directory.CreateSymbolicLink(Path.Combine(Volume, "absolute"), "/etc");

        Assert.Equal(Path.Combine(Volume, "real/deep/new"), RealPathOf("inside/new"));
        Assert.Equal(Path.Combine(Volume, "real/deep"), RealPathOf("real/back/deep"));
        foreach (var outside in (string[])["outside/passwd", "outside/new/one", "absolute/passwd", "../v", "/etc"])
        {
            Assert.Throws<VolumeException>(() => SubPaths.Open(Volume, outside));
        }
    }

    [Fact]
    public void A_sub_path_that_cannot_be_created_is_named_in_the_error()
    {
        File.WriteAllText(Path.Combine(Volume, "file"), "");

        var error = Assert.Throws<VolumeException>(() => SubPaths.Open(Volume, "file/below"));

        Assert.StartsWith("failed to prepare subPath file/below: ", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_sub_path_is_made_as_open_as_its_volume()
    {
        const UnixFileMode open = (UnixFileMode)0x5FF; // 02777
        File.SetUnixFileMode(Volume, open);

        Assert.Equal(open, File.GetUnixFileMode(RealPathOf("deep/down")));
        Assert.Equal(open, File.GetUnixFileMode(Path.Combine(Volume, "deep")));
    }

    [Fact]
    public void What_was_bound_is_taken_down_and_the_volume_stays()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        File.WriteAllText(Path.Combine(Volume, "file"), "content");
        var file = _subPaths.Bind("uid-1", "main", 0, Volume, "file", shared: false);
        var directory = _subPaths.Bind("uid-1", "main", 1, Volume, "data/base", shared: true);
        File.WriteAllText(Path.Combine(directory, "written"), "through the mount");
        Assert.Equal("content", File.ReadAllText(file));

        // As a process does that finds what another left when it was killed.
        Assert.True(new SubPaths(_paths).Release("uid-1"));

        Assert.False(Directory.Exists(_paths.SubPaths("uid-1")));
        Assert.Empty(MountPoints.Below(_directory.Path));
        Assert.Equal("content", File.ReadAllText(Path.Combine(Volume, "file")));
        Assert.Equal("through the mount", File.ReadAllText(Path.Combine(Volume, "data/base/written")));
    }

    /// <summary>CVE-2017-1002101 and CVE-2021-25741: another container of the pod swaps a directory and a link while the kubelet looks and mounts.</summary>
    [Fact]
    public async Task Nothing_outside_a_volume_is_ever_mounted_however_its_names_are_swapped()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        const int rounds = 3000;
        Directory.CreateDirectory(_directory["host/sub"]);
        File.WriteAllText(_directory["host/sub/owner"], "the machine");
        Directory.CreateDirectory(Path.Combine(Volume, "swapped/sub"));
        File.WriteAllText(Path.Combine(Volume, "swapped/sub/owner"), "the pod");
        Directory.CreateSymbolicLink(Path.Combine(Volume, "link"), _directory["host"]);
        using var done = new CancellationTokenSource();
        var swapping = Task.Run(
            () =>
            {
                while (!done.IsCancellationRequested)
                {
                    Exchange(Path.Combine(Volume, "swapped"), Path.Combine(Volume, "link"));
                }
            },
            CancellationToken.None);

        var (mounted, refused) = (0, 0);
        try
        {
            for (var i = 0; i < rounds || mounted == 0 || refused == 0; i++)
            {
                try
                {
                    var place = _subPaths.Bind("uid-1", "main", 0, Volume, "swapped/sub", shared: false);
                    Assert.Equal("the pod", File.ReadAllText(Path.Combine(place, "owner")));
                    mounted++;
                }
                catch (VolumeException)
                {
                    refused++;
                }

                Assert.True(_subPaths.Release("uid-1"));
            }
        }
        finally
        {
            await done.CancelAsync();
            await swapping;
        }

        Assert.Equal("the machine", File.ReadAllText(_directory["host/sub/owner"]));
    }

    private string RealPathOf(string subPath)
    {
        using var part = SubPaths.Open(Volume, subPath);
        return new FileInfo(part.Path).LinkTarget!;
    }

    private static void Exchange(string one, string other)
    {
        const int currentDirectory = -100;
        const uint exchange = 2;
        Assert.Equal(0, RenameNative(currentDirectory, one, currentDirectory, other, exchange));
    }

    [LibraryImport("libc", EntryPoint = "renameat2", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int RenameNative(int fromDirectory, string from, int toDirectory, string to, uint flags);
}
