using Trireme.Storage;

namespace Trireme.ApiServer.Trash;

internal enum CopyKind
{
    Other,
    Namespace,
    Claim,
    Volume,
}

/// <summary>A copy in the trash. The owner is its namespace, or the name of a Namespace.</summary>
internal sealed record KeptCopy(string Id, string Owner, CopyKind Kind, Revision Revision, long Bytes)
{
    public DateTimeOffset Deleted { get; init; }

    /// <summary>The UID of its owner. A namespace that is created again has another one.</summary>
    public string? OwnerUid { get; init; }

    /// <summary>The same in the copies of all attempts at one deletion; null if the copy is unreadable.</summary>
    public string? DeletionId { get; init; }
}

/// <summary>Chooses what leaves a trash that is too large. docs/decisions/trash.md has the reasons.</summary>
internal static class TrashBudget
{
    // A larger claim has no precedence, or annotations could fill the trash with copies that never leave.
    private const int MaxDataRecordBytes = 16 << 10;

    /// <summary>How much of the trash a namespace can take from the others.</summary>
    public static long ShareOf(long limit, bool isDeleted) => limit / (isDeleted ? 2 : 4);

    /// <summary>A volume's data is erased when its record leaves, or if its claim has left before.</summary>
    public static bool HoldsData(CopyKind kind, long bytes) =>
        kind == CopyKind.Volume || (kind == CopyKind.Claim && bytes <= MaxDataRecordBytes);

    /// <summary>The copies of attempts that failed and were repeated. A restore uses only the last one.</summary>
    public static List<KeptCopy> FindSuperseded(IEnumerable<KeptCopy> copies) =>
        [
            .. copies
                .Where(copy => copy.DeletionId is not null)
                .GroupBy(copy => copy.DeletionId)
                .SelectMany(attempts => attempts.OrderBy(copy => copy.Revision).SkipLast(1)),
        ];

    /// <summary>No more copies than are needed for the rest to fit.</summary>
    public static List<KeptCopy> ChooseToDrop(IReadOnlyList<KeptCopy> copies, long limit)
    {
        var excess = copies.Sum(copy => copy.Bytes) - limit;
        if (excess <= 0)
        {
            return [];
        }

        var owners = copies.Where(copy => copy.Kind != CopyKind.Volume).ToLookup(copy => copy.Owner);
        var halfOfEqualShare = limit / (2 * Math.Max(owners.Count, 1));
        var smallOwners = owners
            .Where(owned => owned.Sum(copy => copy.Bytes) < halfOfEqualShare)
            .Select(owned => owned.Key)
            .ToHashSet();
        var ends = EndsOfNamespaceDeletions(owners);
        var oldestFirst = copies
            .OrderBy(HoldsData)
            .ThenBy(copy => !HoldsData(copy) && smallOwners.Contains(copy.Owner))
            .ThenBy(copy => ends.GetValueOrDefault(copy.Id, copy.Revision))
            .ThenBy(copy => copy.Revision);

        List<KeptCopy> dropped = [];
        foreach (var copy in BeyondShares(owners, limit).Union(oldestFirst))
        {
            dropped.Add(copy);
            excess -= copy.Bytes;
            if (excess <= 0)
            {
                break;
            }
        }

        return dropped;
    }

    private static bool HoldsData(KeptCopy copy) => HoldsData(copy.Kind, copy.Bytes);

    // Namespaces that are deleted together all begin before the first one is empty. By their own age, all their
    // Namespace copies would leave before anything that frees space, and none could be restored.
    private static Dictionary<string, Revision> EndsOfNamespaceDeletions(ILookup<string, KeptCopy> owners)
    {
        Dictionary<string, Revision> ends = [];
        foreach (var owned in owners.SelectMany(named => named.GroupBy(copy => copy.OwnerUid)))
        {
            var deletion = owned
                .Where(copy => !HoldsData(copy))
                .OrderBy(copy => copy.Revision)
                .SkipWhile(copy => copy.Kind != CopyKind.Namespace)
                .ToList();
            deletion.ForEach(copy => ends[copy.Id] = deletion[^1].Revision);
        }

        return ends;
    }

    /// <summary>Always the oldest copy of the namespace that is furthest above its share.</summary>
    private static IEnumerable<KeptCopy> BeyondShares(ILookup<string, KeptCopy> owners, long limit)
    {
        var byRoom = new PriorityQueue<Queue<KeptCopy>, long>(
            from owned in owners
            let share = ShareOf(limit, isDeleted: owned.Any(copy => copy.Kind == CopyKind.Namespace))
            let queue = new Queue<KeptCopy>(owned.OrderBy(HoldsData).ThenBy(copy => copy.Revision))
            select (queue, share - owned.Sum(copy => copy.Bytes))
        );
        while (byRoom.TryDequeue(out var queue, out var room) && room < 0)
        {
            var copy = queue.Dequeue();
            byRoom.Enqueue(queue, room + copy.Bytes);
            yield return copy;
        }
    }
}
