using System.Security.Cryptography;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>The blobs that this node can serve: containerd's, and those that it keeps for other nodes.</summary>
/// <remarks>
/// Copies stay outside containerd. They never look like preloaded images, and they are not unpacked, so their size is
/// known in advance.
/// </remarks>
internal sealed class BlobStore(string containerdDirectory, string directory)
{
    private const int MaxIndexDepth = 2;

    public FileInfo? Find(string digest) =>
        Blob.IsDigest(digest)
            ? new[] { directory, containerdDirectory }
                .Select(d => new FileInfo(PathOf(d, digest)))
                .FirstOrDefault(f => f.Exists)
            : null;

    public bool Keeps(Blob blob) =>
        new FileInfo(PathOf(directory, blob.Digest)) is { Exists: true } file && file.Length == blob.Size;

    /// <summary>All blobs of one platform of an image; null if any is missing.</summary>
    public Blob[]? BlobsOf(string digest, string imageId, int depth = 0)
    {
        if (depth > MaxIndexDepth || Find(digest) is not { } file || OciManifest.Read(file) is not { } manifest)
        {
            return null;
        }

        var self = new Blob(digest, file.Length);
        if (manifest.Config is { } config && config.Digest == imageId)
        {
            Blob[] all = [self, config, .. (manifest.Layers ?? []).OfType<Blob>().Distinct()];
            return all.All(b => Find(b.Digest)?.Length == b.Size) ? all : null;
        }

        var platform = (manifest.Manifests ?? [])
            .OfType<Blob>()
            .DistinctBy(m => m.Digest)
            .Select(m => BlobsOf(m.Digest, imageId, depth + 1))
            .FirstOrDefault(b => b is not null);
        return platform is null ? null : [self, .. platform];
    }

    /// <summary>Keeps a blob that containerd has, at no cost in space, even after containerd deletes it.</summary>
    public bool TryLink(Blob blob)
    {
        CreateDirectory();
        return Libc.Link(PathOf(containerdDirectory, blob.Digest), PathOf(directory, blob.Digest)) == 0 && Keeps(blob);
    }

    /// <summary>Stores a blob durably.</summary>
    /// <exception cref="IOException">It is short, does not match its digest, or cannot be written.</exception>
    public async Task WriteAsync(Blob blob, Stream content, CancellationToken cancellationToken)
    {
        CreateDirectory();
        using var file = new AtomicFile(PathOf(directory, blob.Digest), durable: true);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[64 * 1024];
        for (var left = blob.Size; left > 0; left -= buffer.Length)
        {
            var chunk = buffer.AsMemory(0, (int)Math.Min(left, buffer.Length));
            await content.ReadExactlyAsync(chunk, cancellationToken);
            hash.AppendData(chunk.Span);
            await file.Stream.WriteAsync(chunk, cancellationToken);
        }

        if (Blob.Algorithm + Convert.ToHexStringLower(hash.GetHashAndReset()) != blob.Digest)
        {
            throw new IOException($"the content of {blob.Digest} does not match its digest");
        }

        file.Commit();
    }

    /// <summary>Deletes all other blobs and their partial downloads. containerd's are not touched.</summary>
    public void KeepOnly(IEnumerable<Blob> blobs)
    {
        var needed = blobs.Select(b => b.Digest).ToHashSet(StringComparer.Ordinal);
        foreach (var file in Directory.Exists(directory) ? Directory.GetFiles(directory) : [])
        {
            if (!needed.Contains(Blob.Algorithm + Path.GetFileName(file).Split('.')[0]))
            {
                File.Delete(file);
            }
        }
    }

    private void CreateDirectory() =>
        Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    private static string PathOf(string folder, string digest) => Path.Combine(folder, digest[Blob.Algorithm.Length..]);
}
