using System.Security.Cryptography;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;
using Trireme.Storage.Etcd.Transport;

namespace Trireme.Storage.Etcd.Membership;

/// <summary>Receives a snapshot: the database, followed by its SHA-256.</summary>
internal static class SnapshotFile
{
    public static async Task<long> WriteAsync(EtcdChannel channel, string path, Action<long>? progress, CancellationToken cancellationToken)
    {
        const long Step = 16 << 20;
        using var file = new AtomicFile(path, durable: true, AtomicFile.OwnerOnly);
        using var call = channel.Maintenance.Snapshot(new SnapshotRequest(), cancellationToken: cancellationToken);
        while (await call.ResponseStream.MoveNext(cancellationToken))
        {
            var before = file.Stream.Position;
            await file.Stream.WriteAsync(call.ResponseStream.Current.Blob.Memory, cancellationToken);
            if (before / Step != file.Stream.Position / Step)
            {
                progress?.Invoke(file.Stream.Position);
            }
        }

        await CheckAsync(file.Stream, cancellationToken);
        file.Commit();
        return new FileInfo(path).Length;
    }

    private static async Task CheckAsync(FileStream file, CancellationToken cancellationToken)
    {
        var content = file.Length - SHA256.HashSizeInBytes;
        var isSound = false;
        if (content > 0)
        {
            var expected = new byte[SHA256.HashSizeInBytes];
            file.Position = content;
            await file.ReadExactlyAsync(expected, cancellationToken);
            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            file.Position = 0;
            var buffer = new byte[128 * 1024];
            for (var left = content; left > 0;)
            {
                var read = await file.ReadAsync(buffer.AsMemory(0, (int)Math.Min(buffer.Length, left)), cancellationToken);
                hash.AppendData(buffer, 0, read);
                left -= read;
            }

            isSound = hash.GetHashAndReset().AsSpan().SequenceEqual(expected);
        }

        if (!isSound)
        {
            throw new StoreCorruptException("The received snapshot is corrupt: its checksum does not match; take a new snapshot");
        }
    }
}
