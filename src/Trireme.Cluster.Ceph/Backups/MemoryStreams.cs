namespace Trireme.Cluster.Backups;

internal static class MemoryStreams
{
    /// <summary>What was written, without a copy.</summary>
    public static ArraySegment<byte> Content(this MemoryStream stream) => new(stream.GetBuffer(), 0, (int)stream.Length);
}
