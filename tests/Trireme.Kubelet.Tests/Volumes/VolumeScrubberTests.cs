using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class VolumeScrubberTests
{
    [Fact]
    public void Only_the_mounted_volume_is_emptied()
    {
        using var directory = new TempDirectory();
        var volume = Directory.CreateDirectory(directory["volume"]).FullName;
        File.WriteAllText(directory["outside"], "");
        Assert.Throws<IOException>(() => VolumeScrubber.Scrub(directory.Path));
        Linux.MountMemory(volume, "size=1m");
        try
        {
            var nested = Directory.CreateDirectory(volume + "/.hidden/nested").FullName;
            File.CreateSymbolicLink(volume + "/link", directory.Path);
            Linux.MountMemory(nested, "size=1m");
            Assert.Throws<IOException>(() => VolumeScrubber.Scrub(volume));
            Assert.Equal(2, Directory.GetFileSystemEntries(volume).Length);
            Linux.TryUnmount(nested);

            VolumeScrubber.Scrub(volume);

            Assert.Empty(Directory.GetFileSystemEntries(volume));
            Assert.True(File.Exists(directory["outside"]));
        }
        finally
        {
            Linux.TryUnmount(volume);
        }
    }
}
