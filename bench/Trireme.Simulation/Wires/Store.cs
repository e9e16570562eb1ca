using Trireme.Api.Models;
using Trireme.Simulation.Engine;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.Simulation.Wires;

/// <summary>The reference model of the store on a machine of its own. Its disk keeps what was committed: a crash loses connections and answers, never data.</summary>
/// <remarks>Invariants look at it directly, and so see the truth at each revision.</remarks>
internal sealed class Store
{
    public const string Machine = "store";

    private readonly World _world;

    public Store(Network network)
    {
        _world = network.World;
        Daemon = new Daemon(_world, Machine, process =>
        {
            network.Listening[Machine] = process;
            return Task.Delay(Timeout.InfiniteTimeSpan, process.Clock, process.Stopping);
        });
        Disk = new InMemoryStore(new ClockOf(Daemon));
    }

    /// <summary>Raised for each key of a transaction, when all of it is applied.</summary>
    public event Action<Change>? Changed;

    public Daemon Daemon { get; }

    public InMemoryStore Disk { get; }

    public Revision Revision => Disk.CurrentRevisionAsync().Result;

    /// <summary>Beginning of the keys of a kind.</summary>
    public static string PrefixOf<T>()
        where T : class, IKubernetesObject<T> => T.Resource.Group.Length == 0 ? $"/registry/{T.Resource.Plural}/" : $"/registry/{T.Resource.Group}/{T.Resource.Plural}/";

    /// <summary>The objects of a kind as they are now, without resourceVersion.</summary>
    public List<T> All<T>(string? @namespace = null)
        where T : class, IKubernetesObject<T> =>
        [.. Disk.ListAsync(new ListRequest(PrefixOf<T>() + (@namespace is null ? "" : @namespace + "/"))).Result.Entries.Select(e => ModelJson.Read<T>(e.Value.Span))];

    /// <summary>Tells of each change of a kind: the object before, the one after, and the revision.</summary>
    public void OnChange<T>(Action<T?, T?, long> look)
        where T : class, IKubernetesObject<T>
    {
        var prefix = PrefixOf<T>();
        Changed += change =>
        {
            if (change.Key.StartsWith(prefix, StringComparison.Ordinal))
            {
                look(Read(change.Before), Read(change.After), change.Revision.Value);
            }
        };

        static T? Read(ReadOnlyMemory<byte>? value) => value is { } bytes ? ModelJson.Read<T>(bytes.Span) : null;
    }

    public CommitResult Commit(Transaction transaction)
    {
        if (_world.Planted == PlantedBug.LostUpdate)
        {
            transaction = transaction with { Conditions = [.. transaction.Conditions.Select(c => c.Key.Contains("/configmaps/", StringComparison.Ordinal) ? Met(c) : c)] };
        }

        var before = transaction.Operations.Select(o => Disk.GetAsync(o.Key).Result.Entry).ToList();
        var result = Disk.CommitAsync(transaction).Result;
        foreach (var (operation, old) in transaction.Operations.Zip(before).Where(o => result.Succeeded && (o.First.Value is not null || o.Second is not null)))
        {
            _world.Tell($"revision {result.Revision} {(operation.Value is null ? "deletes" : old is null ? "creates" : "changes")} {operation.Key}");
            _world.Trace.Add(operation.Value.GetValueOrDefault().Span);
            try
            {
                Changed?.Invoke(new Change(operation.Key, old?.Value, operation.Value, result.Revision));
            }
            catch (Exception e)
            {
                // It would go to the API server as the store's answer.
                _world.Fail($"an invariant threw {e}");
            }
        }

        return result;
    }

    private Condition Met(Condition condition) => condition with { ModRevision = Disk.GetAsync(condition.Key).Result.Entry?.ModRevision ?? Revision.None };

    /// <summary>The disk outlives processes; timers of its watches belong to the one that runs.</summary>
    private sealed class ClockOf(Daemon daemon) : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => daemon.Process!.Clock.CreateTimer(callback, state, dueTime, period);
    }
}

/// <summary>What a transaction did to one key; null is absent.</summary>
internal sealed record Change(string Key, ReadOnlyMemory<byte>? Before, ReadOnlyMemory<byte>? After, Revision Revision);
