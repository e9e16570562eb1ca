using System.Text;
using Trireme.Component.Files;
using Trireme.Primitives;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Files;

/// <summary>What a volume holds does not decide how much memory its export takes.</summary>
public sealed class TreeExportTests : IDisposable
{
    private const int Budget = 20_000;

    private readonly TempDirectory _directory = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("touch $(seq 500)")]
    [InlineData("for d in $(seq 10); do mkdir $d; (cd $d; touch $(seq 30)); done; cp -al . ../copy; mv ../copy z")]
    public async Task Too_many_names_or_open_hard_links_fail_the_export(string script)
    {
        var frames = await ExportAsync(script, Budget);

        Assert.Equal(FrameKind.Error, frames[^1].Kind);
        Assert.Contains("too many hard links, or too many names", frames[^1].Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Finished_directories_and_hard_links_take_no_memory()
    {
        var frames = await ExportAsync(
            "for d in $(seq 20); do mkdir -p $d/a; (cd $d/a; touch $(seq 30)); cp -al $d/a $d/b; cp -al $d/a $d/c; done",
            Budget
        );

        Assert.Equal(FrameKind.End, frames[^1].Kind);
        Assert.Equal(20 * 30, frames.Count(frame => frame.Kind == FrameKind.Entry));
    }

    [Fact]
    public async Task Directories_are_sent_in_batches_and_not_kept_until_the_end()
    {
        var frames = await ExportAsync("mkdir $(seq 3000); touch z", long.MaxValue);

        Assert.Equal(3001, frames.Count(frame => frame.Kind == FrameKind.LateEntry));
        Assert.InRange(frames.FindIndex(frame => frame.Kind == FrameKind.Entry), 2000, 3000);
    }

    private async Task<List<(FrameKind Kind, string Text)>> ExportAsync(string script, long maxHeldBytes)
    {
        var volume = Directory.CreateDirectory(_directory["volume"]).FullName;
        var shell = new ChildProcess("sh", ["-ec", script], Eventually.Limit) { WorkingDirectory = volume };
        Assert.Null((await shell.RunAsync(Token)).Error);
        using var stream = new MemoryStream();
        var output = new TreeOutput(bytes => stream.Write(bytes.Span), Token);
        var export = new TreeExport(output, new HashSet<UInt128>(), TimeProvider.System)
        {
            MaxHeldBytes = maxHeldBytes,
        };
        await BlockingCall.RunAsync(() => export.Run(volume));

        var (frames, bytes) = (new List<(FrameKind, string)>(), stream.ToArray());
        for (var at = 0; at < bytes.Length; )
        {
            var frame = TreeFrame.Parse(bytes.AsSpan(at));
            frames.Add((frame.Kind, Encoding.UTF8.GetString(bytes, at + TreeFrame.Size, (int)frame.Length)));
            at += TreeFrame.Size + (int)frame.Length;
        }

        return frames;
    }
}
