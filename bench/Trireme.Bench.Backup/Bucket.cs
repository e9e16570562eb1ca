using Amazon.S3.Model;
using Trireme.Cluster.Snapshots;

namespace Trireme.Bench.Backup;

/// <summary>The bucket that <c>bench/backup</c> has created.</summary>
internal sealed class Bucket(string endpoint)
{
    private const string Name = "backups";

    private readonly S3Credentials _key = new(
        Environment.GetEnvironmentVariable("AWS_ACCESS_KEY_ID")!,
        Environment.GetEnvironmentVariable("AWS_SECRET_ACCESS_KEY")!,
        null
    );

    public string ResticRepository(string prefix) => $"s3:{endpoint}/{Name}/{prefix}";

    public ISnapshotTarget OpenTarget(string prefix) => S3Target.Open(PlaceOf(prefix), _key, TimeProvider.System);

    public async Task<(long Bytes, long Objects)> MeasureAsync(string prefix)
    {
        using var handler = new SocketsHttpHandler { UseProxy = false };
        using var client = new S3Client(S3Address.Parse(PlaceOf(prefix)), _key, handler);
        var request = new ListObjectsV2Request { BucketName = Name, Prefix = $"{prefix}/" };
        var objects = await client.Paginators.ListObjectsV2(request).S3Objects.ToListAsync();
        return (objects.Sum(one => one.Size ?? 0), objects.Count);
    }

    private string PlaceOf(string prefix) => $"s3://{Name}/{prefix}?endpoint={endpoint}";
}
