using Trireme.Ceph.Mounts;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

public sealed class Ext4GrowthTests
{
    [Theory]
    [InlineData("1024", "^64bit")]
    [InlineData("4096", "64bit")]
    public async Task The_size_is_that_of_the_file_system_and_not_of_its_device(string blockSize, string features)
    {
        var image = Path.GetTempFileName();
        try
        {
            var cancellationToken = TestContext.Current.CancellationToken;
            await HostTool.RunAsync(["truncate", "--size=32M", image], cancellationToken);
            await HostTool.RunAsync(
                ["mkfs.ext4", "-q", "-b", blockSize, "-O", features, image, "16M"],
                cancellationToken
            );

            Assert.Equal(16 << 20, Ext4Growth.FileSystemSize(await File.ReadAllBytesAsync(image, cancellationToken)));
        }
        finally
        {
            File.Delete(image);
        }
    }

    [Theory]
    [InlineData("CapPrm:\t0000000000000000\nCapEff:\t000001ffffffffff", true)]
    [InlineData("CapPrm:\t000001ffffffffff\nCapEff:\t000001fffeffffff", false)]
    [InlineData("", false)]
    public void Only_the_effective_capability_allows_growing_online(string status, bool expected) =>
        Assert.Equal(expected, Ext4Growth.HasSysResource(status));
}
