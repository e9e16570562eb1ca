using System.Formats.Tar;
using System.Text;
using Trireme.Component.Files;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Files;

/// <summary>The check must find each header where GNU tar does. The kubelet's tests cover the paths.</summary>
public sealed class TarCheckTests
{
    private const string Sparse = "GNU.sparse.major=1 GNU.sparse.minor=0 GNU.sparse.name=f GNU.sparse.realsize=9000";

    // Release 0.3.0 wrote its archives with these options.
    [Theory]
    [InlineData(1)]
    [InlineData(700)]
    [InlineData(1 << 20)]
    public async Task What_GNU_tar_writes_is_accepted_in_blocks_of_any_size(int blockLength)
    {
        using var directory = new TempDirectory();
        const string Script = """
            mkdir tree; cd tree; long=$(printf %0200d 0); mkdir $long; echo a > $long/$long; ln $long/$long hard
            ln -s /$long soft; mkfifo pipe; echo b > ü; truncate -s 1M sparse $long/sparse; echo end >> sparse
            tar --create --sparse --xattrs --acls --numeric-owner --format=posix --sort=name --file ../archive \
              --pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime .
            """;
        var shell = new ChildProcess("sh", ["-ec", Script], Eventually.Limit) { WorkingDirectory = directory.Path };
        Assert.Null((await shell.RunAsync(TestContext.Current.CancellationToken)).Error);
        var archive = await File.ReadAllBytesAsync(directory["archive"], TestContext.Current.CancellationToken);
        var check = new TarCheck();

        foreach (var block in archive.Chunk(blockLength))
        {
            check.Inspect(block);
        }

        AssertRefused("continues after its end", () => check.Inspect(Entry("", [])));
    }

    [Theory]
    [InlineData("GNU.sparse.realsize=9000")]
    [InlineData("GNU.sparse.major=0 GNU.sparse.minor=0 GNU.sparse.name=f GNU.sparse.realsize=9000")]
    [InlineData("GNU.sparse.map=0,9000")]
    [InlineData("\tpath=../f")]
    public void Records_that_GNU_tar_reads_in_another_way_are_refused(string records) =>
        AssertRefused("extended header", () => new TarCheck().Inspect(Entry(records, [])));

    [Theory]
    [InlineData("1\n0\n1024\n")]
    [InlineData("1\n0\n100\n")]
    [InlineData("2\n0\n256\n4096\n256\n")]
    public void A_sparse_map_must_describe_the_data(string map)
    {
        new TarCheck().Inspect(Entry(Sparse, MapAndOneBlock("1\n0\n512\n")));

        AssertRefused("map of a sparse file", () => new TarCheck().Inspect(Entry(Sparse, MapAndOneBlock(map))));
    }

    [Fact]
    public void The_name_of_a_sparse_file_is_checked()
    {
        var records = Sparse.Replace("name=f", "name=../f", StringComparison.Ordinal);

        AssertRefused("contains '..'", () => new TarCheck().Inspect(Entry(records, MapAndOneBlock("1\n0\n512\n"))));
    }

    [Theory]
    [InlineData(156, '5', "not a file has data")]
    [InlineData(156, 'L', "unsupported kind")]
    [InlineData(156, 'g', "unsupported kind")]
    [InlineData(345, '/', "unsupported kind")]
    [InlineData(262, ' ', "unsupported kind")]
    [InlineData(124, '\x80', "unsupported kind")]
    [InlineData(148, '7', "damaged")]
    public void A_header_that_GNU_tar_reads_in_another_way_is_refused(int offset, char value, string reason)
    {
        var entry = Entry("", new byte[512]);
        var header = entry.AsSpan(1024, 512);
        header[148..156].Fill((byte)' ');
        header[offset] = (byte)value;
        var checksum = header.ToArray().Sum(one => one);
        Encoding.ASCII.GetBytes(Convert.ToString(checksum, 8).PadLeft(6, '0') + '\0', header[148..]);
        header[offset] = (byte)value;

        AssertRefused(reason, () => new TarCheck().Inspect(entry));
    }

    private static byte[] MapAndOneBlock(string map) => Encoding.ASCII.GetBytes(map.PadRight(1024, '\0'));

    private static void AssertRefused(string reason, Action inspect) =>
        Assert.Contains(reason, Assert.Throws<UnsafeArchiveException>(inspect).Message, StringComparison.Ordinal);

    private static byte[] Entry(string records, byte[] data)
    {
        var pairs = records
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(record => record.Split('='))
            .ToDictionary(pair => pair[0], pair => pair[1]);
        using var archive = new MemoryStream();
        using var writer = new TarWriter(archive, leaveOpen: true);
        writer.WriteEntry(
            new PaxTarEntry(TarEntryType.RegularFile, "f", pairs) { DataStream = new MemoryStream(data) }
        );
        return archive.ToArray();
    }
}
