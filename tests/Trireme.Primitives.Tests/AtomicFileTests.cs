namespace Trireme.Primitives.Tests;

/// <summary>MachineDiskTests covers power cuts.</summary>
public sealed class AtomicFileTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("trireme-").FullName;

    private string Target => Path.Combine(_folder, "file");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Content_that_is_not_committed_leaves_the_old_file_and_nothing_else()
    {
        File.WriteAllText(Target, "old");

        using (var file = new AtomicFile(Target, durable: true))
        {
            file.Stream.Write("new"u8);
        }

        Assert.Equal("old", File.ReadAllText(Target));
        Assert.Equal([Target], Directory.GetFileSystemEntries(_folder));
    }

    [Fact]
    public void Two_writers_of_one_file_do_not_mix_their_content()
    {
        using var first = new AtomicFile(Target, durable: false);
        first.Stream.Write("the fi"u8);
        AtomicFile.Write(Target, "the second writer"u8, durable: false);
        first.Stream.Write("rst"u8);

        Assert.Equal("the second writer", File.ReadAllText(Target));
        first.Commit();
        Assert.Equal("the first", File.ReadAllText(Target));
    }

    [Fact]
    public void A_failed_rename_leaves_no_temporary_file()
    {
        Directory.CreateDirectory(Target);

        Assert.NotNull(Record.Exception(() => AtomicFile.Write(Target, "new"u8, durable: true)));
        Assert.Equal([Target], Directory.GetFileSystemEntries(_folder));
    }

    [Fact]
    public void A_private_file_gets_a_private_directory()
    {
        var key = Path.Combine(_folder, "keys", "key");

        AtomicFile.Write(key, "secret"u8, durable: true, AtomicFile.OwnerOnly);

        Assert.Equal(AtomicFile.OwnerOnly, File.GetUnixFileMode(key));
        Assert.Equal(
            AtomicFile.OwnerOnly | UnixFileMode.UserExecute,
            File.GetUnixFileMode(Path.GetDirectoryName(key)!)
        );
    }
}
