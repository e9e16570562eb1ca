namespace Trireme.Api.Models;

/// <summary>Gives equal small lists and maps as one object: the replicas of a workload have the same labels, owners, tolerations and containers.</summary>
/// <remarks>Only for objects that are read in part, which nobody changes. A table as that of <see cref="SharedText"/>, one for each type.</remarks>
internal static class SharedParts<T>
    where T : class
{
    private static readonly Entry?[] s_entries = new Entry?[1024];

    /// <summary>What was read lately from this very JSON by this projection; else the value, which is kept for the next.</summary>
    public static T Of(ReadOnlySpan<byte> json, Projection projection, T value)
    {
        ref var place = ref s_entries[SharedText.Hash(json) % (uint)s_entries.Length];
        return place is { } entry && entry.Projection == projection && json.SequenceEqual(entry.Json) ? entry.Value : (place = new Entry(json.ToArray(), projection, value)).Value;
    }

    private sealed record Entry(byte[] Json, Projection Projection, T Value);
}
