using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class NestedMountPointsTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Root => _directory["volume"];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("/etc/app/more", "more")]
    [InlineData("etc//app/./x/../more/", "more")]
    [InlineData("/etc/app/key", "")]
    [InlineData("/etc/application", "")]
    [InlineData("/etc/app/../more", "")]
    [InlineData("/etc/app/..data/more", "")]
    public void Only_a_mount_inside_the_volume_gets_a_directory(string inner, string expected)
    {
        SetUp(inner, "key");

        var made = Directory.GetDirectories(Root).Select(Path.GetFileName).Where(name => name![0] != '.');
        Assert.Equal(expected, string.Join(' ', made));
        Assert.Equal("key", File.ReadAllText(Path.Combine(Root, "key")));
        Assert.Equal([Root], Directory.GetFileSystemEntries(Path.GetDirectoryName(Root)!));
    }

    [Fact]
    public void A_mount_point_outlasts_an_update_that_brings_a_key_of_its_name()
    {
        SetUp("/etc/app/more", "key");

        SetUp("/etc/app/more", "more", "added");

        Assert.True(new DirectoryInfo(Path.Combine(Root, "more")) is { Exists: true, LinkTarget: null });
        Assert.Equal("added", File.ReadAllText(Path.Combine(Root, "added")));
    }

    private void SetUp(string inner, params string[] keys)
    {
        var container = new Container
        {
            VolumeMounts =
            [
                new() { Name = "outer", MountPath = "/etc/app" },
                new() { Name = "inner", MountPath = inner },
            ],
        };
        var pod = new Pod { Spec = new() { Containers = [container] } };
        var files = keys.ToDictionary(
            key => key,
            key => new VolumeFile(System.Text.Encoding.UTF8.GetBytes(key), 0x1A4)
        );
        NestedMountPoints.Create(Root, pod, "outer", files);
        AtomicWriter.Write(Root, files, TimeProvider.System);
    }
}
