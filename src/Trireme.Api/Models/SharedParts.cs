namespace Trireme.Api.Models;

/// <summary>Gives equal small lists and maps as one object: the replicas of a workload have the same labels, owners, tolerations, ports and requests.</summary>
/// <remarks>Only for objects that are read in part, which nobody changes. A table as that of <see cref="SharedText"/>, one for each type.</remarks>
internal static class SharedParts<T>
    where T : class
{
    private static readonly Entry?[] s_entries = new Entry?[1024];

    /// <summary>What was read lately from this very JSON; null if nothing.</summary>
    public static T? Find(ReadOnlySpan<byte> json) => Place(json) is { } entry && json.SequenceEqual(entry.Json) ? entry.Value : null;

    public static T Keep(ReadOnlySpan<byte> json, T value) => (Place(json) = new Entry(json.ToArray(), value)).Value;

    private static ref Entry? Place(ReadOnlySpan<byte> json) => ref s_entries[SharedText.Hash(json) % (uint)s_entries.Length];

    private sealed record Entry(byte[] Json, T Value);
}
