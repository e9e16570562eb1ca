using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A volume backup cannot be taken, read or restored.</summary>
public sealed class BackupException(string message, Exception? inner = null) : ExpectedException(message, inner)
{
    /// <summary>Whether the target had no room for a chunk.</summary>
    internal bool IsTargetFull { get; init; }

    /// <summary>Whether a file is absent from the target's listing, or fails its authentication.</summary>
    /// <remarks>A request that the target refuses or does not answer says nothing about the file.</remarks>
    public bool IsDamage { get; init; }

    /// <summary>The series in which the damage was found.</summary>
    internal string? Series { get; init; }

    /// <summary>The IDs of the damaged chunks.</summary>
    internal IReadOnlyList<string> Chunks { get; init; } = [];
}
