using System.Collections.Concurrent;
using System.Diagnostics;
using Npgsql;

namespace Trireme.Bench.Storage;

/// <summary>Inserts rows, one in each transaction, until it is disposed.</summary>
internal sealed class Writer : IAsyncDisposable
{
    private readonly ConcurrentQueue<Commit> _commits = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly NpgsqlDataSource _source;
    private readonly Task _writing;

    public Writer(NpgsqlDataSource source, string table, Stopwatch clock)
    {
        _source = source;
        _writing = WriteAsync(table, clock);
    }

    public IReadOnlyCollection<Commit> Commits => _commits;

    public int Failures { get; private set; }

    public TimeSpan LongestGap =>
        _commits.Zip(_commits.Skip(1), (earlier, later) => later.Acknowledged - earlier.Acknowledged).Max();

    public Task AwaitMoreAsync(int commits, CancellationToken cancellationToken)
    {
        var total = _commits.Count + commits;
        return Wait.UntilAsync(
            "transactions commit",
            () => Task.FromResult(_commits.Count >= total),
            cancellationToken
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _writing;
        await _source.DisposeAsync();
        _stop.Dispose();
    }

    private async Task WriteAsync(string table, Stopwatch clock)
    {
        while (!_stop.IsCancellationRequested)
        {
            var (id, sent) = (Guid.NewGuid(), clock.Elapsed);
            var pause = TimeSpan.FromMilliseconds(50);
            try
            {
                await using var command = _source.CreateCommand(
                    $"insert into {table} values ('{id}') returning pg_postmaster_start_time()"
                );
                await using var reader = await command.ExecuteReaderAsync(_stop.Token);
                await reader.ReadAsync(_stop.Token);
                var server = reader.GetDateTime(0);

                // The row may arrive before the commit. The end of the results confirms it.
                await reader.NextResultAsync(_stop.Token);
                _commits.Enqueue(new(id, server, sent, clock.Elapsed));
            }
            catch (Exception error) when (error is NpgsqlException or TimeoutException or OperationCanceledException)
            {
                // Without an acknowledgement, the row may or may not exist.
                pause = TimeSpan.FromMilliseconds(250);
                Failures++;
            }

            await Task.Delay(pause, TimeProvider.System, CancellationToken.None);
        }
    }
}
