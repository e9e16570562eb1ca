using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A volume backup cannot be taken, read or restored.</summary>
public sealed class BackupException(string message, Exception? inner = null) : ExpectedException(message, inner)
{
    /// <summary>Whether the target had no room for a chunk.</summary>
    internal bool IsTargetFull { get; init; }
}
