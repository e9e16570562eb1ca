using System.Security.Cryptography;

namespace Trireme.Cluster.Snapshots;

/// <summary>A request body. It reports progress, so that a slow uplink is not taken for a stall.</summary>
internal sealed class S3Body(ArraySegment<byte> bytes, Action progress)
    : MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false)
{
#pragma warning disable CA5351 // Buckets with Object Lock require it. The signature covers the body with SHA-256.
    public string Md5 { get; } = Convert.ToBase64String(MD5.HashData(bytes.AsSpan()));
#pragma warning restore CA5351

    // Every other way to read a derived MemoryStream ends here.
    public override int Read(byte[] buffer, int offset, int count)
    {
        progress();
        return base.Read(buffer, offset, count);
    }
}
