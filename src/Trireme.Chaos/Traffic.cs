using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Chaos;

/// <summary>One client counts upwards in a ConfigMap, each step on the one before, and another reads it. Both ask every 20 ms.</summary>
internal sealed class Traffic(IApiClient client, NamespacedName counter, TimeProvider time)
{
    private const string Key = "count";
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly List<long> _writes = [time.GetTimestamp()];
    private readonly List<long> _reads = [time.GetTimestamp()];
    private long _acknowledged;
    private long _lost;

    /// <summary>Writes that were acknowledged, and not there later.</summary>
    public long Lost => Interlocked.Read(ref _lost);

    public Task RunAsync(CancellationToken cancellationToken)
    {
        var (writer, reader) = (client.Impatient(s_patience).Confirmed(), client.Impatient(s_patience));
        return Task.WhenAll(
            RepeatAsync(_writes, () => CountAsync(writer, cancellationToken), cancellationToken),
            RepeatAsync(_reads, () => reader.GetAsync<ConfigMap>(counter.Namespace, counter.Name, cancellationToken), cancellationToken));
    }

    /// <summary>What was seen from a timestamp until now; gaps are in seconds.</summary>
    public (int Writes, double WriteGap, double ReadGap) Since(long start)
    {
        lock (_lock)
        {
            return (_writes.Count(t => t > start), Longest(_writes), Longest(_reads));
        }

        double Longest(List<long> times) => times.Zip(times.Skip(1).Append(time.GetTimestamp())).Where(t => t.Second >= start).Max(t => time.GetElapsedTime(t.First, t.Second).TotalSeconds);
    }

    private async Task CountAsync(IApiClient writer, CancellationToken cancellationToken)
    {
        var map = await writer.GetAsync<ConfigMap>(counter.Namespace, counter.Name, cancellationToken);
        var found = long.TryParse(map.Data?.GetValueOrDefault(Key), CultureInfo.InvariantCulture, out var count) ? count : 0;
        Interlocked.Add(ref _lost, Math.Max(_acknowledged - found, 0));
        _acknowledged = found;
        map.Data = new() { [Key] = $"{found + 1}" };
        await writer.UpdateAsync(map, cancellationToken);
        _acknowledged = found + 1;
    }

    private async Task RepeatAsync(List<long> successes, Func<Task> ask, CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(s_pause, time, cancellationToken);
            try
            {
                await ask();
                lock (_lock)
                {
                    successes.Add(time.GetTimestamp());
                }
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                // The gap grows.
            }
        }
    }
}
