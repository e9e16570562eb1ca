using System.ComponentModel;
using System.Diagnostics;

namespace Trireme.Primitives.Processes;

/// <summary>Runs a program to completion, without a shell and always with a deadline.</summary>
/// <param name="program">A name in PATH, or a path.</param>
/// <param name="arguments">Passed as they are.</param>
/// <param name="timeout">After this the program and its descendants are killed. Must be positive and finite.</param>
public sealed class ChildProcess(string program, IEnumerable<string> arguments, TimeSpan timeout)
{
    private const int Sigterm = 15;

    // A process that is blocked on a dead disk or mount outlives SIGKILL, so even that wait is bounded.
    private static readonly TimeSpan s_killTimeout = TimeSpan.FromSeconds(5);

    // A descendant may still relay output (tee), or may keep the pipes open forever (a daemon).
    private static readonly TimeSpan s_pipeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Text for standard input, which is closed afterwards.</summary>
    public string? Input { get; init; }

    /// <summary>Streams standard input, instead of <see cref="Input"/>. If it throws, the program is killed.</summary>
    public Func<CancellationToken, IAsyncEnumerable<ReadOnlyMemory<byte>>>? InputBlocks { get; init; }

    /// <summary>Reads standard output, which is then not captured. If it throws, the program is killed.</summary>
    public Func<Stream, CancellationToken, Task>? ReadOutput { get; init; }

    /// <summary>Null for that of this process.</summary>
    public string? WorkingDirectory { get; init; }

    /// <summary>Changes to the inherited environment. A null value removes the variable.</summary>
    public Dictionary<string, string?> Environment { get; } = [];

    /// <summary>Streams that are shared with this process instead of being captured.</summary>
    public StandardStreams Inherit { get; init; }

    /// <summary>If positive, a timeout or cancellation first sends SIGTERM, and waits this long before it kills.</summary>
    public TimeSpan GracePeriod { get; init; }

    /// <summary>The clock that measures the timeout; null for real time, in which the child runs.</summary>
    public TimeProvider? Time { get; init; }

    /// <summary>Runs the program. Failure to start and a timeout are results, not exceptions.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled; the program has been stopped.</exception>
    public async Task<ProcessResult> RunAsync(CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero);
        cancellationToken.ThrowIfCancellationRequested();
        using var deadline = Time is null ? new CancellationTokenSource(timeout) : new(timeout, Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var start = CreateStartInfo();
        using var process = new Process { StartInfo = start };
        try
        {
            process.Start();
        }
        catch (Win32Exception e)
        {
            var reason = new Win32Exception(e.NativeErrorCode).Message;
            return new(ProcessOutcome.NotStarted, -1, "", $"{program} cannot be started: {reason}");
        }

        using var closePipes = new CancellationTokenSource();
        var output = ChildPipes.ReadAsync(
            start.RedirectStandardOutput && ReadOutput is null ? process.StandardOutput : null,
            closePipes.Token
        );
        var errors = ChildPipes.ReadAsync(start.RedirectStandardError ? process.StandardError : null, closePipes.Token);
        var input = ChildPipes.WriteAsync(
            start.RedirectStandardInput && InputBlocks is null ? process.StandardInput : null,
            Input,
            closePipes.Token
        );
        var streaming = Task.WhenAll(StreamInputAsync(process, stop), StreamOutputAsync(process, stop));
        var exited = await WaitForExitAsync(process, stop.Token);
        if (!exited && !await TryTerminateAsync(process))
        {
            await KillAsync(process);
        }

        closePipes.CancelAfter(s_pipeTimeout);
        await Task.WhenAll(input, output, errors);
        try
        {
            await streaming;
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            exited = false;
        }

        cancellationToken.ThrowIfCancellationRequested();
        return exited
            ? new(ProcessOutcome.Exited, process.ExitCode, await output, (await errors).Trim())
            : new(
                ProcessOutcome.TimedOut,
                -1,
                await output,
                $"{program} timed out after {timeout.TotalSeconds:0.###} s"
            );
    }

    private async Task StreamInputAsync(Process process, CancellationTokenSource stop)
    {
        if (InputBlocks is null)
        {
            return;
        }

        await using var pipe = process.StandardInput.BaseStream;
        try
        {
            await foreach (var block in InputBlocks(stop.Token))
            {
                try
                {
                    await pipe.WriteAsync(block, stop.Token);
                }
                catch (IOException)
                {
                    return; // The child stopped reading. Its exit code and standard error say why.
                }
            }
        }
        catch
        {
            // Before the pipe closes, so that the child cannot take partial input for all of it.
            await KillAsync(process);
            await stop.CancelAsync();
            throw;
        }
    }

    private async Task StreamOutputAsync(Process process, CancellationTokenSource stop)
    {
        if (ReadOutput is null)
        {
            return;
        }

        await using var pipe = process.StandardOutput.BaseStream;
        try
        {
            await ReadOutput(pipe, stop.Token);
        }
        catch
        {
            await stop.CancelAsync();
            throw;
        }
    }

    private ProcessStartInfo CreateStartInfo()
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = WorkingDirectory ?? "",
            RedirectStandardInput = !Inherit.HasFlag(StandardStreams.Input),
            RedirectStandardOutput = !Inherit.HasFlag(StandardStreams.Output),
            RedirectStandardError = !Inherit.HasFlag(StandardStreams.Error),
        };
        foreach (var (name, value) in Environment)
        {
            start.Environment[name] = value;
        }

        return start;
    }

    private async Task<bool> TryTerminateAsync(Process process)
    {
        if (GracePeriod <= TimeSpan.Zero || process.HasExited)
        {
            return false;
        }

        using var deadline = Time is null ? new CancellationTokenSource(GracePeriod) : new(GracePeriod, Time);
        return Libc.Kill(process.Id, Sigterm) == 0 && await WaitForExitAsync(process, deadline.Token);
    }

    private static async Task<bool> WaitForExitAsync(Process process, CancellationToken cancellationToken)
    {
        try
        {
            await process.WaitForExitAsync(cancellationToken);
            return true;
        }
        catch (OperationCanceledException)
        {
            return process.HasExited;
        }
    }

    private static async Task KillAsync(Process process)
    {
        try
        {
            process.Kill(entireProcessTree: true);
        }
        catch (Exception e) when (e is AggregateException or Win32Exception)
        {
            // A descendant that changed its user (sudo) cannot be signalled. The others have been.
        }

        using var deadline = new CancellationTokenSource(s_killTimeout);
        await WaitForExitAsync(process, deadline.Token);
    }
}

/// <summary>The standard streams of a process.</summary>
[Flags]
public enum StandardStreams
{
    None = 0,
    Input = 1,
    Output = 2,
    Error = 4,
    All = Input | Output | Error,
}
