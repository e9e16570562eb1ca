using System.Text;

namespace Trireme.Cluster.Membership;

/// <summary>Tells a member that does not start because of its data from one that lacks a port, a certificate or room: only the first is helped by beginning anew.</summary>
/// <remarks>etcd ends with the same code for both, so it goes by etcd's own words. What they do not name is left to people.</remarks>
internal static class MemberDamage
{
    private const int MaxBytes = 256 * 1024;

    private static readonly string[] s_signs =
    [
        // Its log.
        "crc mismatch", "max entry size limit exceeded", "wal: slice bounds out of range", "wal: snapshot not found", "wal: file not found", "proto: illegal", "proto: wrong wireType",
        "proto: Record:", "Was the raft log corrupted",

        // Its database.
        "invalid database", "checksum error", "failed to find database snapshot file", "freepages: failed to get all reachable pages", "invalid page type", "invalid freelist page",
        "Page expected to be", "failed to unmarshal mvccpb.KeyValue", "file size too small", "unexpected fault address",

        // Both against the others'.
        "found data inconsistency with peers",
    ];

    /// <summary>Length of a member's log, from which on <see cref="SignIn"/> is to read.</summary>
    public static long EndOf(string log) => new FileInfo(log) is { Exists: true } file ? file.Length : 0;

    /// <summary>The words of damage that a member has logged since; null for none.</summary>
    public static string? SignIn(string log, long from)
    {
        if (!File.Exists(log))
        {
            return null;
        }

        using var file = File.OpenHandle(log, share: FileShare.ReadWrite);
        var bytes = new byte[MaxBytes];
        var text = Encoding.UTF8.GetString(bytes, 0, RandomAccess.Read(file, bytes, from));
        return text.Contains("no space left on device", StringComparison.Ordinal) ? null : Array.Find(s_signs, sign => text.Contains(sign, StringComparison.Ordinal));
    }
}
