using System.Collections.Concurrent;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;

namespace Trireme.Load;

/// <summary>A user who comes at a steady pace, whatever the cluster does: no call waits for the one before, so that a stall counts as often as it is met.</summary>
/// <remarks>He changes pods that are never scheduled. Their events wait in the same watch as those of the load.</remarks>
internal sealed class Probes(IApiClient client, string @namespace, Stopwatches watches, TimeProvider time)
{
    /// <summary>Holds the number of the last write.</summary>
    public const string NumberLabel = "trireme.dev/probe";

    private const int Pods = 10;

    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(100);

    // Writes that the watch has not shown yet, with when they began.
    private readonly ConcurrentDictionary<string, long> _unseen = [];

    /// <summary>The pods that it needs.</summary>
    public IEnumerable<Pod> Objects() => Enumerable.Range(0, Pods).Select(number =>
    {
        var spec = App.PodSpec();
        spec.SchedulingGates = [new() { Name = NumberLabel }];
        return new Pod { Metadata = new() { Namespace = @namespace, Name = NameOf(number), Labels = new() { [App.RunLabel] = "true" } }, Spec = spec };
    });

    /// <summary>Asks until <paramref name="enough"/>, and then waits for the answers that are still due.</summary>
    public async Task RunAsync(ISharedInformer<Pod> pods, CancellationToken enough, CancellationToken cancellationToken)
    {
        pods.AddEventHandler(new ResourceEventHandler<Pod>(null, (_, pod) => Seen(pod.Metadata.Labels?.GetValueOrDefault(NumberLabel) ?? "")));
        var (open, number) = (new List<Task>(), 0);
        await Loops.EveryAsync(s_period, time, _ =>
        {
            open.RemoveAll(t => t.IsCompletedSuccessfully);
            open.Add(ProbeAsync(number++, cancellationToken));
            return Task.CompletedTask;
        }, enough);
        await Task.WhenAll(open);

        // What the watch still owes when it is late counts as late.
        while (_unseen.Values.Any(began => time.GetElapsedTime(began).TotalMilliseconds <= Objective.Watch.BoundMilliseconds))
        {
            await Task.Delay(s_period, time, cancellationToken);
        }

        _unseen.Keys.ToList().ForEach(Seen);
    }

    private static string NameOf(int number) => $"probe-{number % Pods}";

    private Task ProbeAsync(int number, CancellationToken cancellationToken) => Task.WhenAll(
        WriteAsync(number, cancellationToken),
        watches.TimeAsync(Objective.Read, () => client.GetAsync<Pod>(@namespace, NameOf(number + (Pods / 2)), cancellationToken)),
        number % 50 == 0 ? ListAsync(Pod.Resource.Path(@namespace), cancellationToken) : Task.CompletedTask,
        number % 300 == 25 ? ListAsync(Node.Resource.Path(null), cancellationToken) : Task.CompletedTask);

    private async Task WriteAsync(int number, CancellationToken cancellationToken)
    {
        var patch = new ApiObject();
        patch.GetOrAddObject("metadata").GetOrAddObject("labels").Set(NumberLabel, $"{number}");
        _unseen[$"{number}"] = time.GetTimestamp();
        if (await watches.TimeAsync(Objective.Write, () => client.PatchAsync<Pod>(@namespace, NameOf(number), Patch.Merge(patch.ToUtf8()), null, cancellationToken)) is not null)
        {
            _unseen.TryRemove($"{number}", out _);
        }
    }

    // Read to its end and not decoded: this program shares the processors with what it measures.
    private Task<Exception?> ListAsync(string path, CancellationToken cancellationToken) => watches.TimeAsync(Objective.List, async () =>
    {
        using var answer = await client.SendAsync(HttpMethod.Get, path, null, null, cancellationToken);
        await answer.EnsureSuccessStatusCode().Content.CopyToAsync(Stream.Null, cancellationToken);
    });

    private void Seen(string number)
    {
        if (_unseen.TryRemove(number, out var began))
        {
            watches.Note(Objective.Watch, began);
        }
    }
}
