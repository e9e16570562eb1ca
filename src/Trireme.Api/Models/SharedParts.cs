namespace Trireme.Api.Models;

/// <summary>Gives equal small lists and maps as one object: the replicas of a workload have the same labels, owners, tolerations and containers.</summary>
/// <remarks>Only for objects that are read in part, which nobody changes. A table as that of <see cref="SharedText"/>, one for each type.</remarks>
internal static class SharedParts<T>
    where T : class
{
    private static readonly Entry?[] s_entries = new Entry?[4096];
    private static readonly uint[] s_seen = new uint[4096];

    /// <summary>What was read lately from this very JSON by this projection; else the value, which is kept for the next if it comes for the second time.</summary>
    public static T Of(ReadOnlySpan<byte> json, Projection projection, T value)
    {
        var hash = SharedText.Hash(json);
        var place = hash % (uint)s_entries.Length;
        if (s_entries[place] is { } entry && entry.Projection == projection && json.SequenceEqual(entry.Json))
        {
            return entry.Value;
        }

        // What only one object has would push out what many have, and be kept for nobody.
        if (Interlocked.Exchange(ref s_seen[place], hash) == hash)
        {
            s_entries[place] = new Entry(json.ToArray(), projection, value);
        }

        return value;
    }

    private sealed record Entry(byte[] Json, Projection Projection, T Value);
}
