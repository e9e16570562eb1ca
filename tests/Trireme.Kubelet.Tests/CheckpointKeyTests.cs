using Trireme.Component.Checkpoints;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests;

public sealed class CheckpointKeyTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void What_is_sealed_opens_with_the_key_of_the_same_file_and_under_its_own_name_only()
    {
        Store("key").Save("mine", "the password"u8);
        File.Copy(_directory["disk/mine"], _directory["disk/yours"]);
        File.WriteAllBytes(_directory["disk/short"], [1, 2, 3]);

        Assert.Equal("the password"u8.ToArray(), Store("key").Load("mine"));
        Assert.Equal(-1, File.ReadAllBytes(_directory["disk/mine"]).AsSpan().IndexOf("password"u8));
        Assert.Null(Store("another key").Load("mine"));
        Assert.Null(Store("key").Load("yours"));
        Assert.Null(Store("key").Load("short"));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_directory["key"]));
    }

    [Fact]
    public void A_key_that_is_kept_elsewhere_is_not_made_here_while_it_is_away()
    {
        File.CreateSymbolicLink(_directory["key"], _directory["not mounted/key"]);

        Assert.ThrowsAny<IOException>(() => Store("key"));
        Assert.NotNull(new FileInfo(_directory["key"]).LinkTarget);
    }

    private CheckpointStore Store(string key) => new(_directory["disk"], CheckpointKey.Of(_directory[key]));
}
