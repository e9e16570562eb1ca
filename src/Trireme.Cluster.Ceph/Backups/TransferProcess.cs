using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Trireme.Component.Files;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Backups;

/// <summary>Runs a program that streams a volume. It may take days, as long as it makes progress.</summary>
internal sealed class TransferProcess(string program, string[] arguments, TimeProvider time)
{
    public static readonly TimeSpan MaxDuration = TimeSpan.FromDays(14);

    // The search for changes in a large image can be silent for a long time.
    private static readonly TimeSpan s_stallTimeout = TimeSpan.FromHours(1);

    public async Task<BackupLayer> ExportAsync(ChunkStore chunks, CancellationToken cancellationToken)
    {
        BackupLayer? layer = null;
        await RunAsync(
            progress =>
                new(program, arguments, MaxDuration)
                {
                    ReadOutput = async (stream, stop) => layer = await chunks.WriteAsync(stream, progress, stop),
                },
            cancellationToken
        );
        return layer!;
    }

    public async Task ImportAsync(BlockSource source, CancellationToken cancellationToken)
    {
        // A failed read only ends the input. A killed rbd would block the removal of its image for 30 s.
        ExceptionDispatchInfo? readError = null;
        try
        {
            await RunAsync(
                progress => new(program, arguments, MaxDuration) { InputBlocks = stop => ReadAsync(progress, stop) },
                cancellationToken
            );
        }
        catch (BackupException) when (readError is not null)
        {
            // The program's complaint about truncated input is only the consequence.
        }

        readError?.Throw();

        async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
            Action progress,
            [EnumeratorCancellation] CancellationToken stop
        )
        {
            await using var blocks = source(stop).GetAsyncEnumerator(stop);
            while (await TryReadAsync(blocks))
            {
                progress();
                yield return blocks.Current;
            }
        }

        async Task<bool> TryReadAsync(IAsyncEnumerator<ReadOnlyMemory<byte>> blocks)
        {
            try
            {
                return await blocks.MoveNextAsync();
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                readError = ExceptionDispatchInfo.Capture(e);
                return false;
            }
        }
    }

    private async Task RunAsync(Func<Action, ChildProcess> create, CancellationToken cancellationToken)
    {
        using var stalled = new CancellationTokenSource(s_stallTimeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stalled.Token, cancellationToken);
        var process = create(() => stalled.CancelAfter(s_stallTimeout));
        process.Environment["CEPH_ARGS"] = null;
        foreach (var (name, value) in TarExtraction.Environment)
        {
            process.Environment[name] = value;
        }

        try
        {
            if ((await process.RunAsync(stop.Token)).Error is { } error)
            {
                throw new BackupException($"{program} failed: {string.Join(' ', error.Split('\n').TakeLast(2))}");
            }
        }
        catch (OperationCanceledException) when (stalled.IsCancellationRequested)
        {
            throw new BackupException($"{program} made no progress for an hour: see 'trireme storage status'");
        }
    }
}
