using System.Collections.Concurrent;
using Trireme.Cluster.Packaging;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>Connects to all hosts, locks them, and works on several at once.</summary>
internal sealed class HostSet(IReadOnlyList<RemoteHost> hosts) : IAsyncDisposable
{
    // sshd on a jump host starts to drop connections at ten unfinished logins.
    public const int Parallelism = 8;

    public IReadOnlyList<RemoteHost> All => hosts;

    public RemoteHost this[string name] => hosts.Single(host => host.Spec.Name == name);

    /// <summary>Runs an action to its end on every host, even if it fails on some.</summary>
    /// <returns>The failures.</returns>
    public static async Task<List<ApplyFinding>> TryEachAsync(
        IEnumerable<RemoteHost> some,
        Func<RemoteHost, Task> action,
        CancellationToken stop
    )
    {
        var failures = new ConcurrentBag<ApplyFinding>();
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = stop };
        await Parallel.ForEachAsync(some, options, async (host, _) =>
        {
            try
            {
                await action(host);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                failures.Add(new(host.Spec.Name, e.Message));
            }
        });
        return [.. failures.OrderBy(failure => failure.Host, StringComparer.Ordinal)];
    }

    /// <returns>Why not every host is connected and locked.</returns>
    public async Task<List<ApplyFinding>> OpenAsync(ReleaseFolder release, bool mayPrompt, CancellationToken stop)
    {
        var failures = await TryEachAsync(hosts, host => host.ConnectAsync(release, mayPrompt: false, stop), stop);

        // Questions share one terminal, so these hosts take turns.
        foreach (var failure in failures.FindAll(failure => mayPrompt && NeedsPrompt(failure.Message)))
        {
            failures.Remove(failure);
            failures.AddRange(
                await TryEachAsync(
                    [this[failure.Host!]],
                    host => host.ConnectAsync(release, mayPrompt: true, stop),
                    stop
                )
            );
        }

        foreach (var same in hosts.Where(host => host.Identity.Length > 0).GroupBy(host => host.Identity))
        {
            var message = $"it is the same machine as {same.First().Spec.Name}: check their ssh addresses";
            failures.AddRange(same.Skip(1).Select(host => new ApplyFinding(host.Spec.Name, message)));
        }

        // Every run locks in the same order, whatever its file calls the hosts, so two runs cannot deadlock.
        foreach (
            var next in hosts.OrderBy(host => host.Identity, StringComparer.Ordinal).TakeWhile(_ => failures.Count == 0)
        )
        {
            failures.AddRange(await TryEachAsync([next], host => host.LockAsync(stop), stop));
        }

        return failures;
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(hosts.Select(host => host.DisposeAsync().AsTask()));

    private static bool NeedsPrompt(string error) =>
        error.Contains("Host key verification failed", StringComparison.Ordinal)
        || error.Contains("Permission denied", StringComparison.Ordinal);
}
