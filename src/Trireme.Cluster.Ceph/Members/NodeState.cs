using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Trireme.Cluster.Daemons;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>What the storage agent keeps on its machine.</summary>
/// <param name="Id">Random, so that requests from before the loss of this state do not apply.</param>
/// <param name="Sequence">That of the newest assignment.</param>
/// <param name="Disks">The outcome of every disk request.</param>
internal sealed record NodeState(Guid Id, long Sequence, DiskReport[] Disks)
{
    /// <inheritdoc cref="Assignment.SuspendedOsds"/>
    public int[]? SuspendedOsds { get; init; }

    /// <summary>Reads the state, which is created at the first call.</summary>
    /// <exception cref="ConfigurationException">The file is damaged.</exception>
    public static NodeState Load(CephDirectory directory) =>
        Read(directory.Disks, MembersJson.Default.NodeState, state => state.Disks.All(d => d is not null))
        ?? new NodeState(Guid.NewGuid(), 0, []).Save(directory);

    /// <summary>The cluster that this machine belongs to, if any.</summary>
    /// <exception cref="ConfigurationException">The file is damaged.</exception>
    public static CephCluster? LoadCluster(CephDirectory directory) =>
        Read(directory.Cluster, MembersJson.Default.CephCluster, cluster =>
            cluster.Monitors.All(m => System.Net.IPAddress.TryParse(m?.Address, out _))
        );

    public static void SaveCluster(CephDirectory directory, CephCluster cluster) =>
        LocalDaemons.EnsureFile(directory.Cluster, JsonSerializer.Serialize(cluster, MembersJson.Default.CephCluster));

    public NodeState Save(CephDirectory directory)
    {
        LocalDaemons.EnsureFile(directory.Disks, JsonSerializer.Serialize(this, MembersJson.Default.NodeState));
        return this;
    }

    internal static T? Read<T>(string path, JsonTypeInfo<T> type, Func<T, bool> isValid)
        where T : class
    {
        if (!File.Exists(path))
        {
            return null;
        }

        var value = ConfigurationException.Reading(path, () =>
            JsonSerializer.Deserialize(File.ReadAllText(path), type)
        );
        return value is not null && isValid(value)
            ? value
            : throw new ConfigurationException($"{path} cannot be used: an entry is empty or invalid");
    }
}
