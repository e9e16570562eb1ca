using System.Formats.Tar;
using Trireme.Component.Files;
using Trireme.Kubelet.Backups;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Backups;

public sealed class VolumeCopiesTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly VolumeCopies _copies;

    public VolumeCopiesTests()
    {
        Directory.CreateDirectory(_directory["local-volumes/other"]);
        File.WriteAllText(_directory["local-volumes/other/file"], "kept");
        _copies = new(
            new(_directory["local-volumes"], new(new() { NodeName = "a" }) { SpaceOf = _ => (0, 1L << 40) }),
            new(_directory.Path, ""),
            TimeProvider.System
        );
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    // An entry is "PATH", "PATH/", "PATH -> SYMBOLIC TARGET" or "PATH = HARD TARGET". OTHER is another volume's path.
    [Theory]
    [InlineData("contains '..'", "../other/file")]
    [InlineData("contains '..'", "d/", "d/../../other/file")]
    [InlineData("contains '..'", "link = ../other/file")]
    [InlineData("not a relative path", "OTHER/file")]
    [InlineData("not a relative path", "link = OTHER/file")]
    [InlineData("through a symbolic link", "link -> OTHER", "link/file")]
    [InlineData("through a symbolic link", "./d/link -> ../../other", "d//./link/file")]
    [InlineData("through a symbolic link", "link -> OTHER", "copy = link", "copy/file")]
    [InlineData("through a symbolic link", "link -> OTHER", "copy = link/file")]
    [InlineData("replace a symbolic link", "link -> OTHER/file", "link")]
    [InlineData("through a symbolic link", "link -> OTHER", "link/")]
    [InlineData("replace a directory", "d/", "d -> OTHER")]
    [InlineData("replace a directory", ". -> OTHER")]
    public async Task An_archive_that_reaches_outside_is_refused_and_leaves_nothing(
        string reason,
        params string[] entries
    )
    {
        var error = await Assert.ThrowsAsync<UnsafeArchiveException>(() =>
            _copies.CreateAsync("new", Archive(entries), Token)
        );

        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.Equal(
            [_directory["local-volumes/other"], _directory["local-volumes/other/file"]],
            Directory.GetFileSystemEntries(_directory["local-volumes"], "*", SearchOption.AllDirectories)
        );
        Assert.Equal("kept", await File.ReadAllTextAsync(_directory["local-volumes/other/file"], Token));
    }

    [Fact]
    public async Task A_symbolic_link_may_point_anywhere()
    {
        await _copies.CreateAsync(
            "new",
            Archive("d/..file", "link -> OTHER", "link2/file", "copy = d/..file", "d/"),
            Token
        );

        Assert.Equal(_directory["local-volumes/other"], new FileInfo(_directory["local-volumes/new/link"]).LinkTarget);
        Assert.Equal("new", await File.ReadAllTextAsync(_directory["local-volumes/new/copy"], Token));
    }

    [Fact]
    public void A_spool_stops_when_others_have_used_the_spare_space()
    {
        var spareBytes = 1L << 40;
        using var spool = new Spool(_directory.Path, () => spareBytes);

        Assert.Throws<IOException>(() =>
            spool.Fill(
                output =>
                {
                    output.Write(new byte[1 << 20]);
                    spareBytes = 0;
                    output.Write(new byte[16 << 20]);
                },
                Token
            )
        );
    }

    private MemoryStream Archive(params string[] entries)
    {
        var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            foreach (var text in entries)
            {
                PaxTarEntry entry = text.Replace("OTHER", _directory["local-volumes/other"], StringComparison.Ordinal)
                    .Split(' ') switch
                {
                    [var path, "->", var target] => new(TarEntryType.SymbolicLink, path) { LinkName = target },
                    [var path, "=", var target] => new(TarEntryType.HardLink, path) { LinkName = target },
                    [[.., '/'] path] => new(TarEntryType.Directory, path),
                    var words => new(TarEntryType.RegularFile, words[0])
                    {
                        DataStream = new MemoryStream("new"u8.ToArray()),
                    },
                };
                writer.WriteEntry(entry);
            }
        }

        archive.Position = 0;
        return archive;
    }
}
