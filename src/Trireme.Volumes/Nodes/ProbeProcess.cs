using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Primitives.Processes;

namespace Trireme.Volumes.Nodes;

internal sealed record ProbeResult(int Errno, string Output)
{
    private const int Interrupted = 4;
    private const int TryAgain = 11;
    private const int OutOfMemory = 12;
    private const int Invalid = 22;
    private const int FileTableFull = 23;
    private const int TooManyFiles = 24;

    public static ProbeResult Unanswered { get; } = new(Interrupted, "");

    /// <summary>Null after a success, and after an error that says nothing about the volume.</summary>
    public string? Failure =>
        Errno is 0 or Interrupted or TryAgain or OutOfMemory or Invalid or FileTableFull or TooManyFiles
            ? null
            : Marshal.GetPInvokeErrorMessage(Errno);
}

/// <summary>Runs one <see cref="ProbeWorker"/> for all volumes, from the first request on.</summary>
/// <remarks>A thread that waits for a stalled volume cannot be killed, and would block the agent's restart.</remarks>
internal sealed class ProbeProcess(IReadOnlyList<string> command, ILogger logger)
{
    private static readonly TimeSpan s_lifetime = TimeSpan.FromDays(7);

    private readonly Channel<ReadOnlyMemory<byte>> _requests = Channel.CreateUnbounded<ReadOnlyMemory<byte>>();
    private readonly ConcurrentDictionary<string, TaskCompletionSource<ProbeResult>> _pending = new();
    private long _lastId;

    /// <summary>Waits for as long as the call blocks.</summary>
    public Task<ProbeResult> CallAsync(ProbeCall call, string path, long offset, CancellationToken cancellationToken)
    {
        var id = $"{Interlocked.Increment(ref _lastId)}";
        var answer = _pending[id] = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _requests.Writer.TryWrite(Encoding.ASCII.GetBytes($"{id} {call} {offset} {Uri.EscapeDataString(path)}\n"));
        return answer.Task.WaitAsync(cancellationToken);
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await _requests.Reader.WaitToReadAsync(cancellationToken))
            {
                await RunWorkerAsync(cancellationToken);
                while (_requests.Reader.TryRead(out _))
                {
                    // Unsent requests would restart a worker that cannot run, without a pause.
                }

                _pending.Keys.ToList().ForEach(id => Complete(id, ProbeResult.Unanswered));
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
    }

    private async Task RunWorkerAsync(CancellationToken cancellationToken)
    {
        var worker = new ChildProcess(command[0], command.Skip(1), s_lifetime)
        {
            InputBlocks = _requests.Reader.ReadAllAsync,
            ReadOutput = ReadAnswersAsync,
        };
        try
        {
            if (await worker.RunAsync(cancellationToken) is { Outcome: ProcessOutcome.NotStarted } result)
            {
                throw new IOException(result.Errors);
            }
        }
        catch (IOException e)
        {
            logger.LogWarning("The volume probe failed: {Error}", e.Message);
        }
    }

    private async Task ReadAnswersAsync(Stream stream, CancellationToken cancellationToken)
    {
        using var reader = new StreamReader(stream);
        while (await reader.ReadLineAsync(cancellationToken) is { } line)
        {
            if (
                line.Split(' ', 3) is [var id, var number, var output]
                && int.TryParse(number, CultureInfo.InvariantCulture, out var errno)
            )
            {
                Complete(id, new(errno, output));
            }
        }

        throw new EndOfStreamException("its process exited");
    }

    private void Complete(string id, ProbeResult result)
    {
        if (_pending.TryRemove(id, out var answer))
        {
            answer.SetResult(result);
        }
    }
}
