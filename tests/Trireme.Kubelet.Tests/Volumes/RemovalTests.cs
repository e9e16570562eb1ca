using System.Diagnostics;
using Trireme.Kubelet.Os;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class RemovalTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_volume_is_removed_whatever_a_pod_put_there_and_nothing_that_its_links_lead_to()
    {
        Directory.CreateDirectory(_directory["host"]);
        File.WriteAllText(_directory["host/file"], "");
        var volume = _directory["volume"];
        Directory.CreateDirectory(Path.Combine(volume, "a/b/c"));
        File.WriteAllText(Path.Combine(volume, "a/b/c/file"), "");
        Directory.CreateSymbolicLink(Path.Combine(volume, "a/link"), _directory["host"]);
        Directory.CreateSymbolicLink(Path.Combine(volume, "link"), "a");

        // Names that are no text, and a path longer than any system call takes.
        Run("cd \"$1\" && touch \"$(printf 'no\\377text')\" && mkdir \"$(printf 'no\\376text')\" && i=0; while [ $i -lt 60 ]; do mkdir $2 && cd -P $2 || exit 1; i=$((i+1)); done; touch end",
            volume, new string('x', 100));

        Assert.True(Removal.TryRemove(volume));
        Assert.False(Directory.Exists(volume));
        Assert.True(File.Exists(_directory["host/file"]));
        Assert.True(Removal.TryRemove(volume));
    }

    [Fact]
    public void Nothing_is_removed_through_a_mount()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        Directory.CreateDirectory(_directory["disk/data"]);
        File.WriteAllText(_directory["disk/data/file"], "");
        Directory.CreateDirectory(_directory["volume/deep/mount"]);
        File.WriteAllText(_directory["volume/deep/own"], "");
        Linux.Bind(_directory["disk"], _directory["volume/deep/mount"], shared: false);

        Assert.False(Removal.TryRemove(_directory["volume"]));

        Assert.True(File.Exists(_directory["disk/data/file"]));
        Assert.True(Linux.TryUnbind(_directory["volume/deep/mount"]));
        Assert.True(Removal.TryRemove(_directory["volume"]));
    }

    private static void Run(string script, params string[] arguments)
    {
        using var shell = Process.Start("sh", ["-c", script, "sh", .. arguments]);
        shell.WaitForExit();
        Assert.Equal(0, shell.ExitCode);
    }
}
