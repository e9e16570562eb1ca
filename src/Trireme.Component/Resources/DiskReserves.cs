namespace Trireme.Component.Resources;

/// <summary>The free bytes that each kind of data leaves on a node's data disk.</summary>
/// <remarks>The kubelet acts at these levels, and the other writers of a machine stop before them.</remarks>
public static class DiskReserves
{
    /// <summary>Two segments of etcd's write-ahead log.</summary>
    public const long MinimumBytes = 128 << 20;

    private const long MaxCriticalBytes = 1L << 30;
    private const long MaxMargin = 4L << 30;

    /// <summary>With less, the kubelet looks for a pod that is filling the disk, and kills it.</summary>
    public static long Critical(long evictionBytes) => Math.Min(evictionBytes / 2, MaxCriticalBytes);

    /// <summary>With less, deleted volumes are erased.</summary>
    public static long Trash(long totalBytes, long evictionBytes) => evictionBytes + Margin(totalBytes);

    /// <summary>A backup that has filled its share must not push the trash out.</summary>
    public static long Backups(long totalBytes, long evictionBytes) =>
        Trash(totalBytes, evictionBytes) + (Margin(totalBytes) / 4);

    /// <summary>So little that freeing it is not worth the loss of data.</summary>
    public static long Negligible(long totalBytes) => totalBytes / 1000;

    private static long Margin(long totalBytes) => Math.Min(totalBytes / 20, MaxMargin);
}
