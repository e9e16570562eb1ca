using Amazon.S3;
using Amazon.S3.Model;

namespace Trireme.Cluster.Snapshots;

/// <content>Object Lock, and the earlier versions of objects that it keeps.</content>
internal sealed partial class S3Target
{
    private Dictionary<string, S3ObjectVersion>? _versions;

    private bool ReadsVersions => _address.AsOf is not null || _address.ShowsDeleted;

    /// <inheritdoc/>
    public async Task<TargetLocking> ReadLockAsync(CancellationToken cancellationToken)
    {
        try
        {
            var request = new GetObjectLockConfigurationRequest { BucketName = _address.Bucket };
            var answer = await CallAsync(
                (_, stop) => _client.GetObjectLockConfigurationAsync(request, stop),
                cancellationToken
            );
            var rule = answer.ObjectLockConfiguration?.Rule?.DefaultRetention;
            var days = (rule?.Days ?? 0) + (366 * (rule?.Years ?? 0));
            var period =
                days > 0 && rule?.Mode is { } mode ? new TargetLock(mode.Value, TimeSpan.FromDays(days)) : null;
            var isEnabled = answer.ObjectLockConfiguration?.ObjectLockEnabled == ObjectLockEnabled.Enabled;
            return new(isEnabled || period is not null, period);
        }
        catch (SnapshotException error) when (error.InnerException is not IOException)
        {
            // Otherwise the bucket has no lock, or the service has no such call.
            return new(false, null, error.IsForbidden ? error.Message : null);
        }
    }

    /// <inheritdoc/>
    public async Task ExtendLockAsync(
        string name,
        string mode,
        DateTimeOffset until,
        CancellationToken cancellationToken
    )
    {
        var (bucket, key) = (_address.Bucket, _prefix + name);
        var retention = new ObjectLockRetention
        {
            Mode = ObjectLockRetentionMode.FindValue(mode),
            RetainUntilDate = until.UtcDateTime,
        };
        try
        {
            var request = new PutObjectRetentionRequest
            {
                BucketName = bucket,
                Key = key,
                Retention = retention,
            };
            await CallAsync((_, stop) => _client.PutObjectRetentionAsync(request, stop), cancellationToken);
        }
        catch (SnapshotException error) when (error.InnerException is not IOException)
        {
            // A lock cannot be shortened.
            var request = new GetObjectRetentionRequest { BucketName = bucket, Key = key };
            var current = await CallAsync(
                (_, stop) => _client.GetObjectRetentionAsync(request, stop),
                cancellationToken
            );
            if (!(current.Retention?.RetainUntilDate?.ToUniversalTime() >= until.UtcDateTime))
            {
                throw;
            }
        }
    }

    /// <summary>The same place, including the objects that a delete marker hides.</summary>
    internal S3Target ShowingDeleted() => new(_address with { ShowsDeleted = true }, _credentials, _proxy, _time);

    private async Task<IReadOnlyList<StoredSnapshot>> ListVersionsAsync(CancellationToken cancellationToken)
    {
        var chosen = new Dictionary<string, S3ObjectVersion>();
        var request = new ListVersionsRequest
        {
            BucketName = _address.Bucket,
            Prefix = _prefix,
            Delimiter = "/",
        };
        while (true)
        {
            var page = await CallAsync((_, stop) => _client.ListVersionsAsync(request, stop), cancellationToken);
            foreach (var version in (page.Versions ?? []).Where(IsCandidate))
            {
                // Each kind comes newest first, but a service may list its delete markers apart from the versions.
                var name = version.Key[_prefix.Length..];
                if (!chosen.TryGetValue(name, out var other) || version.LastModified > other.LastModified)
                {
                    chosen[name] = version;
                }
            }

            if (page.IsTruncated != true)
            {
                break;
            }

            var next = (page.NextKeyMarker, page.NextVersionIdMarker);
            (request.KeyMarker, request.VersionIdMarker) =
                next.NextKeyMarker is null || next == (request.KeyMarker, request.VersionIdMarker)
                    ? throw new SnapshotException($"{Place} sent a truncated list without a new marker")
                    : next;
        }

        var versions = _versions = chosen.Where(pair => pair.Value.IsDeleteMarker != true).ToDictionary();
        return
        [
            .. versions
                .Select(pair => new StoredSnapshot(pair.Key, pair.Value.Size ?? 0))
                .OrderBy(file => file.Name, StringComparer.Ordinal),
        ];
    }

    private bool IsCandidate(S3ObjectVersion version) =>
        version.Key is { } key
        && key.StartsWith(_prefix, StringComparison.Ordinal)
        && key.EndsWith(Extension, StringComparison.Ordinal)
        && !key.AsSpan(_prefix.Length).Contains('/')
        && (
            _address.AsOf is { } asOf
                ? version.LastModified?.ToUniversalTime() <= asOf.UtcDateTime
                : version.IsDeleteMarker != true
        );

    private async Task<GetObjectRequest> RequestForAsync(string name, CancellationToken cancellationToken)
    {
        var request = new GetObjectRequest { BucketName = _address.Bucket, Key = _prefix + name };
        if (ReadsVersions)
        {
            await (_versions is null ? ListVersionsAsync(cancellationToken) : Task.CompletedTask);
            request.VersionId = _versions!.TryGetValue(name, out var version)
                ? version.VersionId
                : throw new SnapshotException($"{Place} has no version of {name}");
        }

        return request;
    }

    // Retention would take the past for the present.
    private void RefuseIfReadOnly(bool isDeletion = false)
    {
        if (isDeletion ? ReadsVersions : _address.AsOf is not null)
        {
            throw new SnapshotException($"{Place} cannot be changed through an address with asOf");
        }
    }
}
