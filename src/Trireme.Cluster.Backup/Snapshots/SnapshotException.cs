using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>A snapshot cannot be taken, read or used.</summary>
public sealed class SnapshotException(string message, Exception? inner = null) : ExpectedException(message, inner)
{
    /// <summary>Whether the target has answered, and denied the request.</summary>
    internal bool IsForbidden { get; init; }

    /// <summary>Whether its content was read, and is not what was written.</summary>
    public bool IsDamage { get; init; }

    /// <summary>Whether this machine's disk has no room for the work, which says nothing about the snapshot.</summary>
    public bool IsDiskFull { get; init; }
}
