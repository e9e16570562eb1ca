namespace Trireme.Cluster.Daemons;

/// <summary>What of a Ceph version decides whether it works with another.</summary>
/// <param name="Release">The major version.</param>
/// <param name="HasNewKeys">Whether it knows the key type aes256k, which it then uses for a new cluster.</param>
internal readonly record struct CephVersion(int Release, bool HasNewKeys)
{
    public const string FirstWithNewKeys = "19.2.6 or 20.2.4";

    /// <summary>Ceph's daemons refuse a peer that is more releases away.</summary>
    private const int MaxDistance = 2;

    public static CephVersion? Parse(string? text) =>
        Version.TryParse(text, out var version)
            ? new(
                version.Major,
                version >= new Version(20, 2, 4) || (version.Major == 19 && version >= new Version(19, 2, 6))
            )
            : null;

    /// <summary>Whether a keyring holds a key that older versions of Ceph and Linux cannot use; null without one.</summary>
    public static bool? HasNewKey(string keyring)
    {
        const string Prefix = "key = ";
        var line = File.Exists(keyring)
            ? File.ReadLines(keyring).FirstOrDefault(text => text.StartsWith(Prefix, StringComparison.Ordinal))
            : null;

        // A key begins with its type. The old one is 1, which is "AQ" in Base64.
        return line is null ? null : !line.StartsWith(Prefix + "AQ", StringComparison.Ordinal);
    }

    /// <summary>Whether its daemons can join a cluster whose oldest monitor has another version.</summary>
    public bool CanJoin(CephVersion monitors) =>
        Release - monitors.Release is >= 0 and <= MaxDistance && (HasNewKeys || !monitors.HasNewKeys);
}
