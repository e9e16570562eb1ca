namespace Trireme.Cluster.Backups;

/// <summary>How long the chunks of a stream are. Every release reads chunks of up to <see cref="Longest"/>.</summary>
/// <param name="MinLength">Except for the last one.</param>
/// <param name="Spacing">The mean distance to a boundary after the minimum.</param>
/// <param name="MaxLength">Ends a chunk in which there is no boundary.</param>
internal sealed record ChunkShape(int MinLength, int Spacing, int MaxLength)
{
    public const int Longest = 16 << 20;

    /// <summary>About 4 MiB. An image's export holds only the changed blocks, so few requests matter more.</summary>
    public static ChunkShape Image { get; } = new(2 << 20, 2 << 20, Longest);

    /// <summary>About 0.75 MiB. A changed file is read whole, and each chunk that a change touches is stored again.</summary>
    public static ChunkShape Files { get; } = new(256 << 10, 512 << 10, 4 << 20);
}
