using System.Collections.Concurrent;
using Npgsql;

namespace Trireme.EndToEnd.Traffic;

/// <summary>A client of PostgreSQL that commits row after row, and remembers which were acknowledged.</summary>
internal sealed class RowWriter : IAsyncDisposable
{
    private readonly NpgsqlDataSource _database;
    private readonly ConcurrentQueue<(int Row, long At)> _committed = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _writing;
    private string _failure = "";
    private int _measured;

    public RowWriter(string host, int port, string password)
    {
        // It does not ask to cancel: a commit that waits for a standby and is cancelled looks acknowledged.
        _database = NpgsqlDataSource.Create(new NpgsqlConnectionStringBuilder
        {
            Host = host,
            Port = port,
            Username = "postgres",
            Password = password,
            Timeout = 3,
            CommandTimeout = 3,
            CancellationTimeout = -1,
        });
        _writing = WriteAsync();
    }

    /// <summary>Waits for so many more rows.</summary>
    /// <returns>The longest time without one since the last call.</returns>
    public async Task<TimeSpan> AwaitRowsAsync(int more)
    {
        var wanted = _committed.Count + more;
        await LabFixture.EventuallyAsync("rows are committed", TimeSpan.FromMinutes(3), () => Task.FromResult((_committed.Count >= wanted, _failure)));
        var times = _committed.Skip(_measured).Select(c => c.At).ToList();
        _measured += times.Count - 1;
        return times.Zip(times.Skip(1), TimeProvider.System.GetElapsedTime).Max();
    }

    /// <summary>Fails unless every acknowledged row is there.</summary>
    /// <returns>How many they are.</returns>
    public async Task<int> VerifyAsync()
    {
        var committed = _committed.Select(c => c.Row).ToList();
        object? present = null;
        await LabFixture.EventuallyAsync("the rows are read", TimeSpan.FromMinutes(1), async () => ((present = await TryAsync("select array_agg(n) from written")) is not null, _failure));
        Assert.Empty(committed.Except((int[])present!));
        return committed.Count;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _writing;
        await _database.DisposeAsync();
        _stop.Dispose();
    }

    private async Task WriteAsync()
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var row = 0; !_stop.IsCancellationRequested && await pace.WaitForNextTickAsync(); row++)
        {
            if (await TryAsync($"create table if not exists written (n int); insert into written values ({row}) returning n") is not null)
            {
                _committed.Enqueue((row, TimeProvider.System.GetTimestamp()));
            }
        }
    }

    private async Task<object?> TryAsync(string statement)
    {
        try
        {
            await using var connection = await _database.OpenConnectionAsync();
            await using var transaction = await connection.BeginTransactionAsync();
            await using var command = new NpgsqlCommand(statement, connection);
            var result = await command.ExecuteScalarAsync();
            await transaction.CommitAsync();
            return result;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            // A connection may lead to one that leads no longer.
            _database.Clear();
            _failure = e.Message;
            return null;
        }
    }
}
