using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Logging;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Diagnostics;

public sealed class LogTests : IDisposable
{
    private static readonly DateTimeOffset s_start = new(2026, 1, 2, 3, 4, 0, TimeSpan.Zero);

    private readonly TempDirectory _root = new();

    public void Dispose() => _root.Dispose();

    [Theory]
    [InlineData("2026-01-02T03:04:00.000Z I Kubelet: at 2020-01-01T00:00:00Z", false)]
    [InlineData("""{"level":"warn","ts":"2026-01-02T05:04:00.000000+0200","msg":"x"}""", false)]
    [InlineData("time=\"2026-01-02T03:04:00.000000001Z\" level=info", false)]
    [InlineData("2026-01-02T03:04:00.000+0000 7f17 0 ceph version", false)]
    [InlineData("Fri Jan  2 03:04:00 2026: Starting Keepalived", true)]
    [InlineData("Fri Jan 02 03:04:00 2026: Starting Keepalived", true)]
    public void Each_components_timestamp_is_read(string line, bool isLocal) =>
        Assert.Equal(isLocal ? new DateTimeOffset(s_start.DateTime) : s_start, LogTimestamp.Of(line));

    [Theory]
    [InlineData(null, 0, "1 2 3 trace 4 5 6")]
    [InlineData(null, 3, "3 trace 4 5 6")]
    [InlineData(5, 0, "3 trace 4 5 6")]
    [InlineData(5, 5, "5 6")]
    [InlineData(0, 0, "")]
    public async Task Components_rotated_files_and_machines_are_merged(int? tail, int since, string expected)
    {
        Write("a/logs/etcd.log.2", Line(1));
        Write("a/logs/etcd.log.1", Line(3) + "  trace\n\n\n\n\n");
        Write("a/logs/etcd.log", Line(6).TrimEnd());
        Write("a/logs/proxy.log", "\0\0" + Line(4));
        Write("a/logs/audit.log", Line(7));
        Write("b/logs/etcd.log", Line(2) + Line(5));
        List<string> printed = [];
        var logs = new ClusterLogs(entry => printed.Add(entry.Line.Split(' ')[^1]), Assert.Fail, TimeProvider.System);

        await logs.RunAsync(
            [Source("a"), Source("b")],
            new([], s_start.AddSeconds(since), tail),
            TestContext.Current.CancellationToken
        );

        Assert.Equal(expected, string.Join(' ', printed));
    }

    [Fact]
    public void Following_loses_nothing_to_rotation_or_partial_lines()
    {
        Write("x.log", "old\n");
        var reader = new LogFileReader(_root["x.log"], tail: 0, follow: true);
        Assert.Empty(reader.ReadNew());
        Write("x.log", "one\ntw");
        Assert.Equal(["one"], reader.ReadNew().Select(entry => entry.Line).ToList());

        Write("x.log", "o\n");
        LogFile.Rotate(_root["x.log"], 1);
        Write("x.log", "longer than the old file\n");

        Assert.Equal(["two", "longer than the old file"], reader.ReadNew().Select(entry => entry.Line).ToList());
        Assert.Empty(reader.ReadNew());
    }

    [Fact]
    public void Lines_across_buffers_stay_whole_and_huge_ones_are_cut()
    {
        var numbers = Enumerable.Range(0, 30_000).Select(number => $"{number}").ToList();
        Write("x.log", $"skipped\n{new string('x', 200_000)}\n{string.Join('\n', numbers)}\n");

        var lines = new LogFileReader(_root["x.log"], 30_001, false).ReadNew().Select(entry => entry.Line).ToList();

        Assert.EndsWith(LogFileReader.Truncated, lines[0], StringComparison.Ordinal);
        Assert.Equal(numbers, lines.Skip(1));
    }

    [Fact]
    public async Task Following_reports_a_lost_machine_once_and_resumes_after_its_last_line()
    {
        var time = new FakeTimeProvider();
        using var stop = Eventually.Deadline();
        List<string> output = [];
        var calls = 0;
        var logs = new ClusterLogs(entry => output.Add(entry.Line), _ => output.Add("lost"), time);

        var running = logs.RunAsync([new("a", ReadAsync)], new([], Follow: true), stop.Token);
        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(2));
                return running.IsCompleted;
            },
            "following ends"
        );

        Assert.Equal(["1", "lost", "2", "3"], output);

        async IAsyncEnumerable<LogEntry?> ReadAsync(
            LogQuery query,
            [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken token
        )
        {
            var written = Enumerable
                .Range(1, ++calls == 3 ? 3 : 1)
                .Select(n => new LogEntry(s_start.AddSeconds(n), "a", "etcd", $"{n}"));
            foreach (var entry in written.Where(entry => entry.Time >= (query.Since ?? s_start)))
            {
                yield return entry;
            }

            await (calls == 3 ? stop.CancelAsync() : throw new IOException("connection reset"));
        }
    }

    [Theory]
    [InlineData("\"hi\"", "hi")]
    [InlineData("[104,27,105]", "h\u001bi")]
    [InlineData("null", "")]
    public void Journal_entries_are_read(string message, string expected) =>
        Assert.Equal(
            ("c", DateTimeOffset.UnixEpoch.AddSeconds(1), expected),
            JournalReader.Parse($$"""{"__CURSOR":"c","__REALTIME_TIMESTAMP":"1000000","MESSAGE":{{message}}}""")
        );

    private static string Line(int second) => $"{s_start.AddSeconds(second):O} I {second}\n";

    private LogSource Source(string name) =>
        new(name, new MachineLogs(new(_root[name]), name, null, TimeProvider.System).ReadAsync);

    private void Write(string file, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_root[file])!);
        File.AppendAllText(_root[file], text);
    }
}
