using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Files;
using Trireme.Primitives.Processes;
using Trireme.TestKit;
using Trireme.Tests.Released;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>From a directory through the catalog and the chunks, and out through GNU tar.</summary>
public sealed class FileBackupTests : IDisposable
{
    private const string Series = "00000000000000aa";
    private const string Describe = """
        find . -printf '%p %y %m %n %l %T@\n' | sort | od -c | cksum
        find . -type f -exec cksum {} + | sort | od -c | cksum
        """;

    private readonly TempDirectory _directory = new();
    private readonly BackupRepository _repository;
    private readonly Later _time = new();
    private BackupManifest? _last;

    public FileBackupTests()
    {
        Directory.CreateDirectory(_directory["volume"]);
        _repository = new(
            new DirectoryTarget(_directory["target"], TimeProvider.System),
            BackupRepositoryTests.Key('1')
        );
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _repository.Dispose();

        // .NET cannot name a file whose name is not UTF-8.
        using (
            var removal = System.Diagnostics.Process.Start("rm", ["-rf", _directory["volume"], _directory["restored"]])
        )
        {
            removal.WaitForExit();
        }

        _directory.Dispose();
    }

    [Fact]
    public async Task Every_kind_of_file_returns_as_it_was_and_only_changes_are_read_again()
    {
        await RunAsync(
            "volume",
            """
            mkdir -p d/empty gone; head -c 3000000 /dev/urandom > d/large; echo a > "d/$(printf '\377\n-')"; echo b > gone/f
            long=$(printf %0200d 0); mkdir $long; echo c > $long/$long; ln d/large hard; ln -s /etc/passwd soft; mkfifo pipe
            truncate -s 64M sparse; echo middle | dd of=sparse bs=1M seek=9 conv=notrunc status=none; chmod 2750 d; chmod 4711 sparse
            """
        );
        Assert.InRange(await BackUpAsync(), 3_000_000, 3_200_000);
        await AssertRestoresAsync();
        Assert.InRange(
            long.Parse(
                await RunAsync("restored", "stat -c %b sparse"),
                System.Globalization.CultureInfo.InvariantCulture
            ),
            1,
            1000
        );

        // The same length and time, as 'cp -p' and 'rsync' leave them.
        await RunAsync(
            "volume",
            "rm -r gone; cp -p d/?*- old; for f in d/?*-; do echo z > \"$f\"; touch -r old \"$f\"; done; rm old; echo new > d/new"
        );
        Assert.InRange(await BackUpAsync(), 1, 50_000);
        await AssertRestoresAsync();
    }

    [Fact]
    public async Task A_large_file_that_gets_a_new_name_and_neighbours_is_not_stored_again()
    {
        await RunAsync("volume", "echo a > a; head -c 12000000 /dev/urandom > large; echo z > z");
        await BackUpAsync();

        await RunAsync("volume", "mv large moved; echo more | tee -a a z");
        await BackUpAsync();

        Assert.InRange(_last!.UploadedBytes, 1, 20_000);
        await AssertRestoresAsync();
    }

    // More than a page of the catalog, and more than a batch of directories.
    [Fact]
    public async Task Thousands_of_directories_return_after_some_have_changed()
    {
        await RunAsync("volume", "mkdir $(seq 3000); touch $(seq -f %g/f 3000); ln 1/f 999/hard; ln -s /etc 5/soft");
        await BackUpAsync();

        await RunAsync("volume", "rm -r 2*; echo changed > 1/f; chmod 700 30; mkdir 4/new");
        await BackUpAsync();

        await AssertRestoresAsync();
    }

    [Theory]
    [InlineData("0.3.0")]
    [InlineData("0.4.0")]
    public async Task The_files_of_a_released_backup_pass_the_check_of_archives(string release)
    {
        var released = Directory.CreateDirectory(_directory["released"]).FullName;
        ReleasedArchive.Unpack(release, "volumes", released);
        Assert.True(RecoveryKey.TryParse(await File.ReadAllTextAsync($"{released}/recovery-key", Token), out var key));
        using var repository = new BackupRepository(new DirectoryTarget($"{released}/target", _time), key);
        var backup = (await repository.ListAsync(null, Token)).Last(one => one.Manifest!.Source.Claim == "files");
        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, Token);

        await ExtractAsync(chunks, backup.RequireManifest());

        Assert.Equal(
            await File.ReadAllTextAsync($"{released}/files.txt", Token),
            await RunAsync("restored", "stat -c '%n %A %u:%g %h' *; sha256sum *")
        );
    }

    [Fact]
    public async Task A_file_that_changes_within_the_same_tick_is_read_again()
    {
        await RunAsync("volume", "head -c 100000 /dev/urandom > busy");

        // The clock stays at the file's time, however slow this machine is.
        _time.Now = File.GetLastWriteTimeUtc(_directory["volume/busy"]);
        await BackUpAsync();

        Assert.InRange(await BackUpAsync(), 100_000, 150_000);
    }

    [Fact]
    public async Task An_export_that_breaks_off_is_no_backup()
    {
        await RunAsync("volume", "echo a > f");
        using var chunks = await _repository.OpenChunksAsync(Series, Token);
        var whole = Export([]).ToArray();

        foreach (var length in new[] { 0, 10, whole.Length / 2, whole.Length - TreeFrame.Size, whole.Length - 1 })
        {
            await Assert.ThrowsAsync<BackupException>(() =>
                new FileCatalog(chunks).UpdateAsync(new MemoryStream(whole[..length]), Token)
            );
        }
    }

    [Fact]
    public void Former_nodes_get_different_successors_and_keep_their_names()
    {
        Node[] nodes = [Ready("a"), Ready("b"), Ready("c"), new() { Metadata = new() { Name = "down" } }];

        nodes[1].Spec = new() { Taints = [new() { Key = Api.NodeProblems.Taint, Effect = "NoSchedule" }] };

        var map = NodeMap.Choose(["x", "a", "down"], nodes);

        Assert.Equal(["a=a", "down=b", "x=c"], map.Select(pair => $"{pair.Key}={pair.Value}").Order());
        Assert.Throws<BackupException>(() => NodeMap.Choose(["x"], nodes[3..]));

        static Node Ready(string name) =>
            new()
            {
                Metadata = new() { Name = name },
                Status = new() { Conditions = [new() { Type = "Ready", Status = "True" }] },
            };
    }

    private MemoryStream Export(HashSet<UInt128> known)
    {
        var stream = new MemoryStream();
        new TreeExport(new(bytes => stream.Write(bytes.Span), Token), known, _time).Run(_directory["volume"]);
        stream.Position = 0;
        return stream;
    }

    /// <summary>Returns how many bytes the node has sent.</summary>
    private async Task<long> BackUpAsync()
    {
        using var chunks = await _repository.OpenChunksAsync(Series, Token);
        var catalog = await FileCatalog.LoadAsync(chunks, _last, Token);
        using var export = Export(catalog.Stamps());
        var sent = export.Length;
        await catalog.UpdateAsync(export, Token);
        var layers = await catalog.SaveAsync(Token);
        _last = new(new("shop", "data", "pv", "local/pv", 1), "", "", default, chunks.UploadedBytes, layers);
        await chunks.DeleteAllExceptAsync(_last.Layers, Token);
        return sent;
    }

    private async Task AssertRestoresAsync()
    {
        using var chunks = await _repository.OpenChunksAsync(Series, Token);
        await ExtractAsync(chunks, _last!);
        Assert.Equal(await RunAsync("volume", Describe), await RunAsync("restored", Describe));
    }

    private async Task ExtractAsync(ChunkStore chunks, BackupManifest manifest)
    {
        await RunAsync("", "rm -rf restored; mkdir restored");
        var tar = new ChildProcess(
            TarExtraction.Program,
            TarExtraction.Arguments(_directory["restored"]),
            TimeSpan.FromMinutes(2)
        )
        {
            InputBlocks = stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop),
            Environment = { ["LC_ALL"] = "C" },
        };
        Assert.Null((await tar.RunAsync(Token)).Error);
    }

    private async Task<string> RunAsync(string folder, string script)
    {
        var result = await new ChildProcess(
            "sh",
            ["-ec", $"export LC_ALL=C; cd \"$0\"; {script}", _directory[folder]],
            TimeSpan.FromMinutes(2)
        ).RunAsync(Token);
        Assert.Null(result.Error);
        return result.Output;
    }

    /// <summary>Makes files look settled without waiting.</summary>
    private sealed class Later : TimeProvider
    {
        public DateTimeOffset? Now { get; set; }

        public override DateTimeOffset GetUtcNow() => Now ?? System.GetUtcNow().AddMinutes(1);
    }
}
