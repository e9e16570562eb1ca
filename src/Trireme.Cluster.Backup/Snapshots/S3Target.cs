using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Xml;
using Amazon.Runtime;
using Amazon.S3.Model;
using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Snapshots in a bucket of an S3-compatible service, at an <see cref="S3Address"/>.</summary>
internal sealed partial class S3Target : ISnapshotTarget
{
    /// <summary>Beginning of such a place.</summary>
    public const string Scheme = MachineConfig.S3Scheme;

    /// <summary>File in the machine's directory that holds the key.</summary>
    public const string CredentialsFile = "s3-credentials";

    private const int Attempts = 4;
    private const int MaxStalls = 2;

    // Joining the parts of a large upload can take a service minutes.
    private static readonly TimeSpan s_completeTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_abortTimeout = TimeSpan.FromSeconds(10);

    private readonly SocketsHttpHandler _handler;
    private readonly S3Client _client;
    private readonly TimeProvider _time;
    private readonly S3Address _address;
    private readonly string _prefix;
    private readonly S3Credentials _credentials;
    private readonly OutboundProxy _proxy;

    private S3Target(S3Address address, S3Credentials credentials, OutboundProxy proxy, TimeProvider time)
    {
        _proxy = proxy;
        _address = address;
        _credentials = credentials;
        _prefix = address.Prefix;
        Place = $"{Scheme}{address.Bucket}/{_prefix}";
        _time = time;
        _handler = proxy.Configure(
            new SocketsHttpHandler { UseProxy = false, ConnectTimeout = StallGuard.DefaultTimeout }
        );
        _client = new S3Client(address, credentials, _handler);
    }

    /// <inheritdoc/>
    public string Place { get; }

    /// <summary>Bytes per part. S3 takes at most 10,000 parts, all but the last of at least 5 MiB.</summary>
    internal int PartLength { get; init; } = 32 << 20;

    /// <inheritdoc/>
    public long DownloadedBytes => Interlocked.Read(ref Downloaded.Value);

    private StrongBox<long> Downloaded { get; init; } = new();

    private string Extension { get; init; } = SnapshotName.Ending;

    /// <summary>Opens a place.</summary>
    /// <exception cref="SnapshotException">It makes no sense, or there is no key for it.</exception>
    public static S3Target Open(
        MachineDirectory directory,
        string place,
        TimeProvider time,
        string? credentials = null
    ) =>
        Open(
            place,
            S3Credentials.Read(Path.Combine(directory.Root, CredentialsFile), credentials),
            time,
            proxy: ProxyOf(directory)
        );

    internal static S3Target Open(
        string place,
        S3Credentials credentials,
        TimeProvider time,
        int? partLength = null,
        OutboundProxy? proxy = null
    )
    {
        proxy ??= OutboundProxy.None;
        var url = S3Address.Parse(place);
        return partLength is { } length
            ? new S3Target(url, credentials, proxy, time) { PartLength = length }
            : new S3Target(url, credentials, proxy, time);
    }

    /// <inheritdoc/>
    public ISnapshotTarget OpenFolder(string folder, string extension) =>
        new S3Target(_address with { Prefix = $"{_prefix}{folder}/" }, _credentials, _proxy, _time)
        {
            Extension = extension,
            Downloaded = Downloaded,
        };

    /// <inheritdoc/>
    public Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken) =>
        ListAsync("", cancellationToken);

    /// <inheritdoc/>
    public async Task<IReadOnlyList<StoredSnapshot>> ListAsync(string prefix, CancellationToken cancellationToken)
    {
        if (ReadsVersions)
        {
            var all = await ListVersionsAsync(cancellationToken);
            return [.. all.Where(file => file.Name.StartsWith(prefix, StringComparison.Ordinal))];
        }

        var found = new List<StoredSnapshot>();
        var tokens = new HashSet<string>();
        string? next = null;
        do
        {
            // The delimiter leaves out folders, which can hold millions of objects.
            var request = new ListObjectsV2Request
            {
                BucketName = _address.Bucket,
                Prefix = _prefix + prefix,
                Delimiter = "/",
                ContinuationToken = next,
            };
            var page = await CallAsync((_, stop) => _client.ListObjectsV2Async(request, stop), cancellationToken);
            foreach (var item in page.S3Objects ?? [])
            {
                var key = item.Key ?? throw new SnapshotException($"{Place} lists an object without a key");
                var name = key.StartsWith(_prefix, StringComparison.Ordinal) ? key[_prefix.Length..] : "";
                if (!name.Contains('/', StringComparison.Ordinal) && name.EndsWith(Extension, StringComparison.Ordinal))
                {
                    found.Add(
                        item.Size is { } size
                            ? new StoredSnapshot(name, size)
                            : throw new SnapshotException($"{Place} lists {name} with an invalid size")
                    );
                }
            }

            next = NextToken(page);
            if (next is not null && (next.Length == 0 || !tokens.Add(next)))
            {
                // A partial list would make an old snapshot the latest.
                throw new SnapshotException($"{Place} sent a truncated list without a new continuation token");
            }
        } while (next is not null);
        return [.. found.OrderBy(s => s.Name, StringComparer.Ordinal)];
    }

    /// <inheritdoc/>
    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        var request = await RequestForAsync(name, cancellationToken);
        var response = await CallAsync((_, stop) => _client.GetObjectAsync(request, stop), cancellationToken);
        Interlocked.Add(ref Downloaded.Value, Math.Max(0, response.ContentLength));
        return new GuardedStream(response.ResponseStream, new StallGuard(Place, StallGuard.DefaultTimeout, _time));
    }

    /// <inheritdoc/>
    public async Task WriteAsync(
        string name,
        Func<Stream, CancellationToken, Task> write,
        CancellationToken cancellationToken
    )
    {
        RefuseIfReadOnly();
        await using var upload = new Upload(this, name);
        try
        {
            await write(upload, cancellationToken);
            await upload.FinishAsync(cancellationToken);
        }
        catch
        {
            await upload.GiveUpAsync();
            throw;
        }
    }

    /// <inheritdoc/>
    public Task WriteAsync(string name, ArraySegment<byte> content, CancellationToken cancellationToken)
    {
        RefuseIfReadOnly();
        return CallAsync(PutAsync, cancellationToken);

        async Task<PutObjectResponse> PutAsync(Action progress, CancellationToken stop)
        {
            using var body = new S3Body(content, progress);
            var request = new PutObjectRequest
            {
                BucketName = _address.Bucket,
                Key = _prefix + name,
                InputStream = body,
                MD5Digest = body.Md5,
                UseChunkEncoding = false,
            };
            return await _client.PutObjectAsync(request, stop);
        }
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        RefuseIfReadOnly(isDeletion: true);
        return CallAsync(
            (_, stop) => _client.DeleteObjectAsync(_address.Bucket, _prefix + name, stop),
            cancellationToken
        );
    }

    public void Dispose()
    {
        _client.Dispose();
        _handler.Dispose();
    }

    private static OutboundProxy ProxyOf(MachineDirectory directory)
    {
        var inherited = OutboundProxy.FromEnvironment(Environment.GetEnvironmentVariable);
        try
        {
            return MachineConfig.TryLoad(directory)?.OutboundProxy() ?? inherited;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return inherited; // Damaged settings must not keep anybody from their snapshots.
        }
    }

    // Some passing failures have a status below 500, or arrive inside a 200.
    private static bool IsFinal(AmazonServiceException error) =>
        error switch
        {
            { ErrorCode: "RequestTimeout" or "InternalError" or "SlowDown" or "ServiceUnavailable" } => false,
            { StatusCode: HttpStatusCode.RequestTimeout or HttpStatusCode.TooManyRequests } => false,
            _ => error.StatusCode is (> 0 and < HttpStatusCode.InternalServerError) or HttpStatusCode.NotImplemented,
        };

    // Null on the last page, where some services still send a token.
    private static string? NextToken(ListObjectsV2Response page)
    {
        var token = page.NextContinuationToken ?? "";
        var hasMore = page.IsTruncated ?? (token.Length > 0);
        return hasMore ? token : null;
    }

    // The SDK's own timeout does not cover response bodies, and would cut off an upload that is merely slow.
    private async Task<T> CallAsync<T>(
        Func<Action, CancellationToken, Task<T>> call,
        CancellationToken cancellationToken,
        TimeSpan? timeout = null
    )
    {
        var guard = new StallGuard("the service", timeout ?? StallGuard.DefaultTimeout, _time);
        var stalls = 0;
        for (var attempt = 1; ; attempt++)
        {
            string reason;
            try
            {
                return await guard.RunAsync(call, cancellationToken);
            }
            catch (AmazonServiceException e)
            {
                reason = e.Message;
                if (IsFinal(e))
                {
                    var isOfRegion = e.ErrorCode is "PermanentRedirect" or "AuthorizationHeaderMalformed";
                    var hint = isOfRegion ? " Add the bucket's region to the address, as in ?region=eu-west-1" : "";
                    throw new SnapshotException(
                        $"{Place} at {_address.Endpoint.Host} rejected the request: {reason}{hint}"
                    )
                    {
                        IsForbidden = e.StatusCode == HttpStatusCode.Forbidden,
                    };
                }
            }
            catch (Exception e) when (e is XmlException or FormatException or OverflowException)
            {
                throw new SnapshotException($"{Place} returned an invalid S3 response: {e.Message}", e);
            }
            catch (AmazonClientException e)
            {
                throw new SnapshotException($"{Place} cannot be used: {e.Message}", e);
            }
            catch (Exception e)
                when (e is HttpRequestException or IOException or TimeoutException or SocketException
                    || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
                )
            {
                reason = e.Message;
                stalls += e is StalledException or TimeoutException or OperationCanceledException ? 1 : 0;
            }

            if (attempt == Attempts || stalls == MaxStalls)
            {
                throw new SnapshotException($"{Place} is unavailable: {reason}", new IOException(reason));
            }

            await Task.Delay(TimeSpan.FromSeconds(1 << (attempt - 1)), _time, cancellationToken);
        }
    }

    /// <summary>Takes a snapshot as it is written, and sends it part by part; it appears with its last one.</summary>
    private sealed class Upload(S3Target target, string name) : WriteOnlyStream
    {
        private readonly List<PartETag> _tags = [];
        private readonly string _bucket = target._address.Bucket;
        private readonly string _key = target._prefix + name;
        private byte[] _part = [];
        private string? _id;
        private int _length;

        public override void Write(ReadOnlySpan<byte> buffer) =>
            throw new NotSupportedException("Synchronous writes are not supported");

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            while (buffer.Length > 0)
            {
                if (_length == target.PartLength)
                {
                    await SendPartAsync(cancellationToken);
                }

                var count = Math.Min(buffer.Length, target.PartLength - _length);
                if (_length + count > _part.Length)
                {
                    Array.Resize(ref _part, Math.Min(2 * (_length + count), target.PartLength));
                }

                buffer[..count].CopyTo(_part.AsMemory(_length));
                _length += count;
                buffer = buffer[count..];
            }
        }

        public async Task FinishAsync(CancellationToken cancellationToken)
        {
            if (_id is null)
            {
                await target.WriteAsync(name, new ArraySegment<byte>(_part, 0, _length), cancellationToken);
                return;
            }

            await SendPartAsync(cancellationToken);
            var request = new CompleteMultipartUploadRequest
            {
                BucketName = _bucket,
                Key = _key,
                UploadId = _id,
                PartETags = _tags,
            };
            await target.CallAsync(
                (_, stop) => target._client.CompleteMultipartUploadAsync(request, stop),
                cancellationToken,
                s_completeTimeout
            );
        }

        /// <summary>Removes the parts that were sent, which would cost money for ever.</summary>
        public async Task GiveUpAsync()
        {
            if (_id is not null)
            {
                try
                {
                    using var deadline = new CancellationTokenSource(s_abortTimeout, target._time);
                    await target.CallAsync(
                        (_, stop) => target._client.AbortMultipartUploadAsync(_bucket, _key, _id, stop),
                        deadline.Token
                    );
                }
                catch (Exception e) when (e is SnapshotException or OperationCanceledException)
                {
                    // The first failure says more.
                }
            }
        }

        private async Task SendPartAsync(CancellationToken cancellationToken)
        {
            if (_id is null)
            {
                var upload = await target.CallAsync(
                    (_, stop) => target._client.InitiateMultipartUploadAsync(_bucket, _key, stop),
                    cancellationToken
                );
                _id = upload.UploadId ?? throw new SnapshotException("The S3 response is missing UploadId");
            }

            var part = await target.CallAsync(PutPartAsync, cancellationToken);
            var tag = part.ETag ?? throw new SnapshotException("The S3 service returned no ETag for an uploaded part");
            _tags.Add(new PartETag(_tags.Count + 1, tag));
            _length = 0;
        }

        private async Task<UploadPartResponse> PutPartAsync(Action progress, CancellationToken stop)
        {
            using var body = new S3Body(new(_part, 0, _length), progress);
            var request = new UploadPartRequest
            {
                BucketName = _bucket,
                Key = _key,
                UploadId = _id,
                PartNumber = _tags.Count + 1,
                InputStream = body,
                MD5Digest = body.Md5,
                UseChunkEncoding = false,
            };
            return await target._client.UploadPartAsync(request, stop);
        }
    }
}
