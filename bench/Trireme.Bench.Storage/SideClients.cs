using System.Diagnostics;
using Trireme.Api.Models.Core.V1;
using Trireme.Lab;

namespace Trireme.Bench.Storage;

/// <summary>Writes to a database through a server of each side, and into its current pod.</summary>
internal sealed class SideClients : IAsyncDisposable
{
    private readonly List<Writer> _writers;

    public SideClients(Database database, Pod pod, IEnumerable<string> servers, Stopwatch clock)
    {
        Database = database;
        _writers =
        [
            new(Database.ConnectTo(pod), database.Table, clock),
            .. servers.Select(server => new Writer(database.ConnectThrough(server), database.Table, clock)),
        ];
    }

    public Database Database { get; }

    public List<Commit> Commits => [.. _writers.SelectMany(writer => writer.Commits).OrderBy(c => c.Acknowledged)];

    public int Failures => _writers.Sum(writer => writer.Failures);

    public Task AwaitAllAsync(int commits, CancellationToken cancellationToken) =>
        Task.WhenAll(_writers.Select(writer => writer.AwaitMoreAsync(commits, cancellationToken)));

    /// <summary>Waits until each second of five has seen a commit, all of them sent after this time.</summary>
    public Task AwaitServingAsync(TimeSpan since, Stopwatch clock, CancellationToken cancellationToken) =>
        Wait.UntilAsync(
            $"{Database.Name} takes writes",
            () =>
            {
                var from = clock.Elapsed - TimeSpan.FromSeconds(5);
                return Task.FromResult(from > since && LongestGap(from, clock.Elapsed) < TimeSpan.FromSeconds(1));
            },
            cancellationToken
        );

    /// <summary>The longest time without a commit.</summary>
    public TimeSpan LongestGap(TimeSpan from, TimeSpan to) => Gaps(from, to).Max(gap => gap.End - gap.Start);

    /// <summary>From the fault to the end of the last pause of over 2 s.</summary>
    public TimeSpan TimeToServe(TimeSpan fault, TimeSpan to) =>
        Gaps(fault, to)
            .Where(gap => gap.End - gap.Start > TimeSpan.FromSeconds(2))
            .Select(gap => gap.End - fault)
            .LastOrDefault();

    /// <exception cref="LabException">An instance acknowledged what was sent after its successor's first commit.</exception>
    public void CheckSingleWriter()
    {
        var instances = Commits.GroupBy(commit => commit.Server).OrderBy(instance => instance.Key).ToList();
        foreach (var (older, newer) in instances.Zip(instances.Skip(1)))
        {
            CommitChecks.SingleWriter($"an old {Database.Name}", older, newer.First());
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var writer in _writers)
        {
            await writer.DisposeAsync();
        }
    }

    private IEnumerable<(TimeSpan Start, TimeSpan End)> Gaps(TimeSpan from, TimeSpan to)
    {
        List<TimeSpan> times = [from, .. Commits.Select(c => c.Acknowledged).Where(at => at > from && at < to), to];
        return times.Zip(times.Skip(1));
    }
}
