using System.Diagnostics;
using System.Globalization;
using System.IO.Pipes;
using Microsoft.Extensions.Time.Testing;
using Trireme.Primitives.Processes;

namespace Trireme.Primitives.Tests;

public sealed class ChildProcessTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);
    private static readonly string s_moreThanAPipeHolds = new('é', 1 << 20);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Large_input_and_output_do_not_block_each_other()
    {
        var result = await new ChildProcess("tee", ["/dev/stderr"], s_timeout)
        {
            Input = s_moreThanAPipeHolds,
        }.RunAsync(Token);

        Assert.Equal(new(ProcessOutcome.Exited, 0, s_moreThanAPipeHolds, s_moreThanAPipeHolds), result);
        Assert.Null(result.Error);
    }

    [Fact]
    public async Task A_child_that_ignores_its_input_reports_its_own_error()
    {
        var result = await new ChildProcess("sh", ["-c", "echo $WORD ${HOME-unset} >&2; pwd >&2; exit 3"], s_timeout)
        {
            Input = s_moreThanAPipeHolds,
            WorkingDirectory = "/usr",
            Environment = { ["WORD"] = "first", ["HOME"] = null },
        }.RunAsync(Token);

        Assert.Equal((3, "first unset", "/usr"), (result.ExitCode, result.FirstErrorLine, result.LastErrorLine));
    }

    [Fact]
    public async Task A_missing_program_is_a_result()
    {
        var result = await new ChildProcess("/no/such/program", [], s_timeout).RunAsync(Token);

        Assert.Equal(ProcessOutcome.NotStarted, result.Outcome);
        Assert.Equal("/no/such/program cannot be started: No such file or directory", result.Error);
    }

    [Fact]
    public Task An_infinite_timeout_is_rejected() =>
        Assert.ThrowsAsync<ArgumentOutOfRangeException>(() =>
            new ChildProcess("true", [], Timeout.InfiniteTimeSpan).RunAsync(Token)
        );

    [Fact]
    public async Task A_daemon_that_inherits_the_pipes_is_neither_awaited_nor_killed()
    {
        var result = await new ChildProcess("sh", ["-c", "exec 3<&0; sleep 120 & echo $!"], s_timeout)
        {
            Input = s_moreThanAPipeHolds,
        }.RunAsync(Token);

        using var daemon = Process.GetProcessById(int.Parse(result.Output, CultureInfo.InvariantCulture));
        Assert.False(daemon.HasExited);
        daemon.Kill();
        Assert.True(result.Succeeded);
    }

    [Fact]
    public async Task A_reader_that_is_behind_loses_no_output()
    {
        await using var writer = new AnonymousPipeServerStream(PipeDirection.Out);
        using var reader = new StreamReader(
            new AnonymousPipeClientStream(PipeDirection.In, writer.ClientSafePipeHandle)
        );
        await writer.WriteAsync("unread"u8.ToArray(), Token);

        Assert.Equal("unread", await ChildPipes.ReadAsync(reader, new CancellationToken(canceled: true)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Timeout_and_cancellation_kill_descendants(bool cancel)
    {
        var fifo = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        Assert.Null((await new ChildProcess("mkfifo", [fifo], s_timeout).RunAsync(Token)).Error);
        var time = new FakeTimeProvider();
        using var caller = new CancellationTokenSource();
        var run = new ChildProcess("sh", ["-c", "trap '' TERM; sleep 120 >\"$0\" & wait", fifo], s_timeout)
        {
            Time = time,
        }.RunAsync(caller.Token);

        // The FIFO opens once the grandchild runs, and ends when it dies.
        using var grandchild = File.OpenText(fifo);
        File.Delete(fifo);
        if (cancel)
        {
            await caller.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
        }
        else
        {
            time.Advance(s_timeout);
            Assert.Equal(new(ProcessOutcome.TimedOut, -1, "", "sh timed out after 60 s"), await run);
        }

        Assert.Empty(await grandchild.ReadToEndAsync(Token).WaitAsync(s_timeout, Token));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_grace_period_lets_the_child_clean_up_and_then_it_is_killed(bool finishes)
    {
        var fifo = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        Assert.Null((await new ChildProcess("mkfifo", [fifo], s_timeout).RunAsync(Token)).Error);
        var time = new FakeTimeProvider();
        var cleanUp = finishes ? "echo cleaned; kill $!; exit" : "echo cleaned; wait";
        var script = $"exec >\"$0\"; sleep 120 >/dev/null & trap '{cleanUp}' TERM; echo ready; wait";
        var run = new ChildProcess("sh", ["-c", script, fifo], s_timeout)
        {
            Time = time,
            GracePeriod = s_timeout,
        }.RunAsync(Token);
        using var child = File.OpenText(fifo);
        File.Delete(fifo);
        Assert.Equal("ready", await child.ReadLineAsync(Token));

        time.Advance(s_timeout);
        Assert.Equal("cleaned", await child.ReadLineAsync(Token));
        if (!finishes)
        {
            Assert.False(run.IsCompleted);
            time.Advance(s_timeout);
        }

        Assert.Equal(ProcessOutcome.TimedOut, (await run.WaitAsync(s_timeout, Token)).Outcome);
        Assert.Null(await child.ReadLineAsync(Token));
    }
}
