using System.Globalization;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Component.Resources;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Etcd.Membership;
using Trireme.Storage.Etcd.Snapshots;

namespace Trireme.Cluster.Snapshots;

/// <summary>Takes a snapshot of the store, with all that a bare machine needs to be this cluster again.</summary>
public sealed class SnapshotTaker(MachineDirectory directory, MachineConfig config, TimeProvider time, ILogger logger, Action<string> say)
{
    // etcd answers pings while its disk hangs. Progress is reported every 16 MiB.
    private static readonly TimeSpan s_receiveTimeout = TimeSpan.FromMinutes(10);

    /// <summary>Whether a repair waits for it, so that even a target that is only slow is given up for the fallback.</summary>
    public bool IsUrgent { get; init; }

    /// <summary>Takes one. Without quorum it holds what this machine's member knows.</summary>
    /// <param name="locations">Where it is kept.</param>
    /// <param name="reason">What for, for people.</param>
    /// <param name="cancellationToken">Ends it; nothing is left.</param>
    /// <exception cref="StoreUnavailableException">No member answers.</exception>
    /// <exception cref="IOException">A disk is full or broken.</exception>
    public async Task<TakenSnapshot> TakeAsync(SnapshotLocations locations, string reason, CancellationToken cancellationToken)
    {
        using var work = await SnapshotWork.BeginAsync(directory, time, cancellationToken);
        return await TakeAsync(locations, reason, work, cancellationToken);
    }

    /// <summary>As <see cref="TakeAsync(SnapshotLocations, string, CancellationToken)"/>, in the midst of other work.</summary>
    internal async Task<TakenSnapshot> TakeAsync(SnapshotLocations locations, string reason, SnapshotWork work, CancellationToken cancellationToken)
    {
        var pki = new PkiDirectory(directory.Pki, time, logger);
        var key = RecoveryKey.Of(pki);
        var database = work["saved"];
        var cluster = CertificateInspection.PublicKeyHash(pki.PathOf(PkiDirectory.ClusterCa + ".crt"));
        var (existing, error) = await locations.ListAsync(cancellationToken);
        var site = BackupSite.Of(directory).NameOf(cluster);
        var created = await UnusedTimeAsync(existing, site, cancellationToken);
        Failpoints.Reach(Moment.BeforeSnapshot);
        var version = await ReceiveAsync(database, work, cancellationToken);
        var contents = await Task.Run(() => StoreContents.Read(database, cancellationToken), cancellationToken);
        var length = new FileInfo(database).Length;
        var header = new SnapshotHeader
        {
            Cluster = cluster,
            Created = created,
            Revision = contents.Revision.Value,
            Objects = contents.Count,
            DatabaseBytes = length - SHA256.HashSizeInBytes,
            Machine = config.Name,
            Reason = reason,
            Trireme = ProductVersion.Trireme,
            Etcd = version,
            Key = key.Id,
            Salt = RandomNumberGenerator.GetBytes(32),
        };
        var manifest = new SnapshotManifest
        {
            Objects = contents.Objects,
            Contents = contents.Digest,
            DatabaseSha256 = await ChecksumAsync(database, length, cancellationToken),
            DatabaseLength = length,
            Settings = config.ToClusterYaml(),
            Members = KnownEndpoints.Load(directory).EtcdServers,
            Files = Files(pki),
        };
        var name = SnapshotName.Of(site, created);
        if (locations.Fallback is not { } fallback)
        {
            return await WriteAsync(locations.Primary, cancellationToken);
        }

        if (error is null)
        {
            var guard = new StallGuard(locations.Primary.Place, SnapshotTimeouts.BeforeRepair(length), time);
            try
            {
                return IsUrgent
                    ? await guard.RunAsync((_, stop) => WriteAsync(locations.Primary, stop), cancellationToken)
                    : await WriteAsync(locations.Primary, cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                error = e.Message;
            }
        }

        // This disk was not sized for snapshots, and etcd needs room on it to grow and to defragment.
        if (new DriveInfo(directory.Root).AvailableFreeSpace < (2 * length) + DiskReserves.MinimumBytes)
        {
            throw new SnapshotException($"{error}; and {fallback.Place} has too little free space to be used instead");
        }

        return await WriteAsync(fallback, cancellationToken) with
        {
            Warning = $"snapshot {name} is only on {config.Name}, in {fallback.Place}, because snapshotTarget failed: {error.ReplaceLineEndings(" ")}",
        };

        async Task<TakenSnapshot> WriteAsync(ISnapshotTarget target, CancellationToken token)
        {
            await target.WriteAsync(name, (stream, stop) => SnapshotArchive.WriteAsync(stream, header, manifest, database, key, stop), token);
            Failpoints.Reach(Moment.AfterSnapshot);
            var stored = (await target.ListAsync(token)).FirstOrDefault(s => s.Name == name);
            return new TakenSnapshot(name, header, stored?.Bytes ?? 0, target);
        }
    }

    // Names tell seconds only, and a snapshot must not take the place of the one before.
    private async Task<DateTimeOffset> UnusedTimeAsync(IEnumerable<LocatedSnapshot> existing, string cluster, CancellationToken cancellationToken)
    {
        var names = existing.Select(s => s.Name).ToHashSet();
        DateTimeOffset now;
        while (names.Contains(SnapshotName.Of(cluster, now = time.GetUtcNow())))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(1000 - now.Millisecond), time, cancellationToken);
        }

        return now;
    }

    private async Task<string> ReceiveAsync(string database, SnapshotWork work, CancellationToken cancellationToken)
    {
        var own = EtcdAddresses.ClientUrl(config.AdvertiseAddress);
        var options = EtcdMembers.Options(directory, KnownEndpoints.Load(directory).Members(config.AdvertiseAddress));
        using var client = new EtcdClusterClient(SnapshotTimeouts.Relax(options), time);
        var guard = new StallGuard("etcd", s_receiveTimeout, time);
        Task ReceiveFromAsync(Uri? member) => guard.RunAsync(
            (progress, stop) => client.SnapshotAsync(database, member, bytes => Report(bytes, progress), stop),
            cancellationToken);
        void Report(long bytes, Action progress)
        {
            progress();
            work.RequireSpace(DiskReserves.MinimumBytes, "a snapshot");
            say(string.Create(CultureInfo.InvariantCulture, $"received {bytes >> 20} MiB from etcd"));
        }

        try
        {
            await ReceiveFromAsync(null);
        }
        catch (StoreUnavailableException) when (!config.StandsBy)
        {
            await ReceiveFromAsync(own);
            say("etcd has no quorum: the snapshot is taken from the local member and may lack recent writes");
        }

        try
        {
            return (await client.StatusAsync(own, cancellationToken)).Version;
        }
        catch (Exception e) when (e is StoreUnavailableException or EtcdRefusedException)
        {
            return ""; // it came from another member
        }
    }

    // etcd's own, which was compared when the database arrived.
    private static async Task<string> ChecksumAsync(string database, long length, CancellationToken cancellationToken)
    {
        await using var file = File.OpenRead(database);
        file.Position = length - SHA256.HashSizeInBytes;
        var checksum = new byte[SHA256.HashSizeInBytes];
        await file.ReadExactlyAsync(checksum, cancellationToken);
        return Convert.ToHexStringLower(checksum);
    }

    private Dictionary<string, byte[]> Files(PkiDirectory pki) => PkiDirectory.SharedFiles.Append(PkiDirectory.EncryptionKey).Select(pki.PathOf)
        .Concat(directory.ApiServerSettings()).Concat(BackupSite.Files(directory)).Append(Path.Combine(directory.Root, S3Target.CredentialsFile))
        .Where(File.Exists).ToDictionary(f => Path.GetRelativePath(directory.Root, f), File.ReadAllBytes);
}

/// <summary>A snapshot that was taken just now.</summary>
/// <param name="Name">Its name in its target.</param>
/// <param name="Header">What it says of itself.</param>
/// <param name="Bytes">Its size there.</param>
/// <param name="Target">Where it was written.</param>
public sealed record TakenSnapshot(string Name, SnapshotHeader Header, long Bytes, ISnapshotTarget Target)
{
    /// <summary>Set if it went to the fallback; says why.</summary>
    public string? Warning { get; init; }
}
