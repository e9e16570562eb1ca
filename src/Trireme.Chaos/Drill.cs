using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Reporting;

namespace Trireme.Chaos;

/// <summary>What clients saw of one fault.</summary>
/// <param name="Fault">Its name.</param>
/// <param name="Machine">Whom it hit.</param>
/// <param name="WriteGapSeconds">The longest time between two writes.</param>
/// <param name="ReadGapSeconds">The same of reads.</param>
/// <param name="RecoverySeconds">From the fault's end until all was whole; null when it was not in time.</param>
/// <param name="LostWrites">Acknowledged, and not there later.</param>
public sealed record FaultOutcome(string Fault, string Machine, double WriteGapSeconds, double ReadGapSeconds, double? RecoverySeconds, long LostWrites);

/// <summary>The JSON of <c>trireme chaos run -o json</c>; fields are only ever added.</summary>
public sealed record DrillReport(IReadOnlyList<FaultOutcome> Faults)
{
    /// <summary>Whether the cluster came back each time, with all that it had acknowledged.</summary>
    public bool Passed => Faults.All(f => f is { RecoverySeconds: not null, LostWrites: 0 });
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(DrillReport))]
public sealed partial class DrillJson : JsonSerializerContext;

/// <summary>One fault after the other, each into a cluster that is whole, while clients work.</summary>
/// <param name="client">Through the entrance that is measured.</param>
/// <param name="status">Says how the cluster is.</param>
/// <param name="time">Clock.</param>
public sealed class Drill(IApiClient client, Func<CancellationToken, Task<ClusterStatus>> status, TimeProvider time)
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(2);

    // Longer than any fail-over, so that it is not the undoing that ends a gap.
    private static readonly TimeSpan s_hold = TimeSpan.FromSeconds(10);

    /// <summary>Runs them, and stops at the first from which the cluster does not recover.</summary>
    /// <exception cref="PhaseException">The cluster is not whole to begin with; nothing was done.</exception>
    public async Task<DrillReport> RunAsync(IEnumerable<Fault> faults, Action<FaultOutcome> progress, CancellationToken cancellationToken)
    {
        var whole = await status(cancellationToken);
        if (!IsWhole(whole))
        {
            throw new PhaseException("The cluster is not whole, and one more fault might stop it: 'trireme status' says what is away");
        }

        var counter = (await client.CreateAsync(new ConfigMap { Metadata = new() { Namespace = "kube-system", GenerateName = "trireme-chaos-" } }, cancellationToken)).Metadata;
        var traffic = new Traffic(client, new(counter.Namespace!, counter.Name!), time);
        using var end = new CancellationTokenSource();
        var running = traffic.RunAsync(end.Token);
        var outcomes = new List<FaultOutcome>();
        try
        {
            foreach (var fault in faults.TakeWhile(_ => whole is not null))
            {
                var (machine, start, lost) = (fault.Victim(whole!), time.GetTimestamp(), traffic.Lost);
                await InjectAsync(fault, machine, cancellationToken);
                var over = time.GetTimestamp();
                whole = await RecoveredAsync(traffic, cancellationToken);
                var seen = traffic.Since(start);
                outcomes.Add(new(fault.Name, machine, seen.WriteGap, seen.ReadGap, whole is null ? null : time.GetElapsedTime(over).TotalSeconds, traffic.Lost - lost));
                progress(outcomes[^1]);
            }
        }
        finally
        {
            await end.CancelAsync();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await client.DeleteAsync<ConfigMap>(counter.Namespace, counter.Name!, null, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return new DrillReport(outcomes);
    }

    private static bool IsWhole(ClusterStatus seen) => seen is { Quorum: not null, ApiServers.Count: > 0, Nodes.Count: > 0, Leaders.Count: > 0 }
        && seen.Members.All(m => m.Healthy) && seen.ApiServers.All(s => s.Ready) && seen.Nodes.All(n => n.Ready || !n.Server) && seen.Leaders.All(l => !l.Expired);

    private async Task InjectAsync(Fault fault, string machine, CancellationToken cancellationToken)
    {
        await fault.Inject(machine, CancellationToken.None);
        if (fault.Undo is { } undo)
        {
            await Task.Delay(s_hold, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await undo(machine, CancellationToken.None);
        }
    }

    // A lease looks held for seconds after its holder's death: somebody has to have renewed it since.
    private async Task<ClusterStatus?> RecoveredAsync(Traffic traffic, CancellationToken cancellationToken)
    {
        for (var (start, since) = (time.GetTimestamp(), time.GetUtcNow()); time.GetElapsedTime(start) < s_patience;)
        {
            var asked = time.GetTimestamp();
            await Task.Delay(s_poll, time, cancellationToken);
            if (await status(cancellationToken) is var seen && IsWhole(seen) && seen.Leaders.All(l => l.Renewed > since) && traffic.Since(asked).Writes > 1)
            {
                return seen;
            }
        }

        return null;
    }
}
