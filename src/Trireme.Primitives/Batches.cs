namespace Trireme.Primitives;

/// <summary>Requests that do not depend on each other.</summary>
public static class Batches
{
    private const int Together = 64;

    /// <summary>Does something for each item, many at a time: the store writes them together, and one after the other thousands would take minutes.</summary>
    /// <remarks>What an action throws ends it, when those that began with it have ended.</remarks>
    public static async Task ForEachAsync<T>(IEnumerable<T> items, Func<T, Task> action)
    {
        foreach (var batch in items.Chunk(Together))
        {
            await Task.WhenAll(batch.Select(action));
        }
    }
}
