using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Chaos.Evidence;
using Trireme.Client;
using Trireme.Component.Lifetime;

namespace Trireme.Chaos.Matrix;

/// <summary>Collects the conditions, taints and events of one cell.</summary>
internal sealed class SignalLog(IApiClient client, RunClock clock)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, Signal> _signals = [];

    public IEnumerable<Signal> Signals => _signals.Values;

    /// <summary>The node's problems and taints, all of which must be gone after a cell.</summary>
    public static IEnumerable<Signal> Of(Node node, double seconds)
    {
        var name = node.Metadata.Name;
        foreach (var problem in NodeProblems.Of(node))
        {
            yield return new(seconds, "condition", $"{name}/{problem.Type}/{problem.Reason}", $"{name}: {problem}");
        }

        if (!node.IsReady())
        {
            yield return new(seconds, "condition", $"{name}/NotReady", $"{name} is not ready");
        }

        foreach (var taint in node.Spec?.Taints ?? [])
        {
            yield return new(seconds, "taint", $"{name}/{taint.Key}", $"{name} has the taint {taint.Key}");
        }
    }

    public Task RunAsync(CancellationToken stop) =>
        Loops.EveryAsync(s_interval, clock.Time, token => Attempt.OfAsync(() => ReadNodesAsync(token)), stop);

    public async Task ReadEventsAsync(string selector, CancellationToken stop)
    {
        foreach (var item in (await client.ListAsync<Event>(null, new() { FieldSelector = selector }, stop)).Items)
        {
            // Their times are rounded down to seconds, and a repeated event keeps its first.
            var since = clock.Began.AddSeconds(-1);
            if ((item.FirstTimestamp > since ? item.FirstTimestamp : item.LastTimestamp) is { } time && time > since)
            {
                var seconds = Math.Max(0, Math.Round((time - clock.Began).TotalSeconds));
                Add(
                    new(
                        seconds,
                        "event",
                        $"{item.Reason}",
                        $"{item.InvolvedObject?.Name}: {item.Reason}: {item.Message}"
                    )
                );
            }
        }
    }

    private async Task ReadNodesAsync(CancellationToken stop)
    {
        var nodes = await client.ListAsync<Node>(null, null, stop);
        nodes.Items.SelectMany(node => Of(node, Math.Round(clock.Now))).ToList().ForEach(Add);
        await ReadEventsAsync("involvedObject.kind=Node", stop);
    }

    private void Add(Signal signal) => _signals.TryAdd(signal.Text, signal);
}
