using System.Globalization;
using System.Net;
using System.Text;
using System.Xml;
using System.Xml.Linq;
using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Snapshots in a bucket of an S3-compatible service, at an <see cref="S3Address"/>.</summary>
/// <remarks>Six calls of a stable protocol: a client library would be larger than all the rest of this program's snapshots.</remarks>
internal sealed class S3Target : ISnapshotTarget
{
    /// <summary>Beginning of such a place.</summary>
    public const string Scheme = MachineConfig.S3Scheme;

    /// <summary>File in the machine's directory that holds the key.</summary>
    public const string CredentialsFile = "s3-credentials";

    private const int Attempts = 4;
    private const int MaxStalls = 2;
    private const int MaxAnswerBytes = 16 << 20;

    // Joining the parts of a large upload can take a service minutes.
    private static readonly TimeSpan s_completeTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_abortTimeout = TimeSpan.FromSeconds(10);

    private readonly HttpClient _http;
    private readonly S3Signer _signer;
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
        _signer = new S3Signer(credentials, address.Region, time);
        _time = time;

        // HttpClient's own timeout would not cover bodies.
        var handler = new SocketsHttpHandler { UseProxy = false, ConnectTimeout = StallGuard.DefaultTimeout };
        _http = new HttpClient(proxy.Configure(handler)) { Timeout = Timeout.InfiniteTimeSpan };
    }

    /// <inheritdoc/>
    public string Place { get; }

    /// <summary>How much is sent at once. S3 takes no less than 5 MiB but for the last part, and no more than 10,000 parts.</summary>
    internal int PartLength { get; init; } = 32 << 20;

    private string Extension { get; init; } = SnapshotName.Ending;

    /// <summary>Opens a place.</summary>
    /// <exception cref="SnapshotException">It makes no sense, or there is no key for it.</exception>
    public static S3Target Open(MachineDirectory directory, string place, TimeProvider time) =>
        Open(place, S3Credentials.Read(Path.Combine(directory.Root, CredentialsFile)), time, proxy: ProxyOf(directory));

    internal static S3Target Open(string place, S3Credentials credentials, TimeProvider time, int? partLength = null, OutboundProxy? proxy = null)
    {
        proxy ??= OutboundProxy.None;
        var url = S3Address.Parse(place);
        return partLength is { } length ? new S3Target(url, credentials, proxy, time) { PartLength = length } : new S3Target(url, credentials, proxy, time);
    }

    /// <inheritdoc/>
    public ISnapshotTarget OpenFolder(string folder, string extension) =>
        new S3Target(_address with { Prefix = $"{_prefix}{folder}/" }, _credentials, _proxy, _time) { Extension = extension };

    /// <inheritdoc/>
    public async Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken)
    {
        // The delimiter leaves out folders, which can hold millions of objects.
        (string, string)[] query = [("delimiter", "/"), ("list-type", "2"), ("prefix", _prefix)];
        var found = new List<StoredSnapshot>();
        var tokens = new HashSet<string>();
        string? next = null;
        do
        {
            var answer = await AskAsync(HttpMethod.Get, "", next is null ? query : [("continuation-token", next), .. query], default, cancellationToken);
            foreach (var item in Named(answer, "Contents"))
            {
                var key = Text(item, "Key");
                var name = key.StartsWith(_prefix, StringComparison.Ordinal) ? key[_prefix.Length..] : "";
                if (!name.Contains('/', StringComparison.Ordinal) && name.EndsWith(Extension, StringComparison.Ordinal))
                {
                    found.Add(long.TryParse(Text(item, "Size"), CultureInfo.InvariantCulture, out var size)
                        ? new StoredSnapshot(name, size)
                        : throw new SnapshotException($"{Place} lists {name} with an invalid size"));
                }
            }

            next = NextToken(answer);
            if (next is not null && (next.Length == 0 || !tokens.Add(next)))
            {
                // A partial list would make an old snapshot the latest.
                throw new SnapshotException($"{Place} sent a truncated list without a new continuation token");
            }
        }
        while (next is not null);
        return [.. found.OrderBy(s => s.Name, StringComparer.Ordinal)];
    }

    /// <inheritdoc/>
    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        var response = await SendAsync(HttpMethod.Get, name, [], default, cancellationToken);
        var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        return new GuardedStream(body, new StallGuard(Place, StallGuard.DefaultTimeout, _time));
    }

    /// <inheritdoc/>
    public async Task WriteAsync(string name, Func<Stream, CancellationToken, Task> write, CancellationToken cancellationToken)
    {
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
    public async Task DeleteAsync(string name, CancellationToken cancellationToken) => (await SendAsync(HttpMethod.Delete, name, [], default, cancellationToken)).Dispose();

    public void Dispose() => _http.Dispose();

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

    private static IEnumerable<XElement> Named(XElement element, string name) => element.Descendants().Where(e => e.Name.LocalName == name);

    private static string Text(XElement element, string name) => Named(element, name).FirstOrDefault()?.Value ?? throw new SnapshotException($"The S3 response is missing {name}");

    // Null on the last page, where some services still send a token.
    private static string? NextToken(XElement page)
    {
        var token = Named(page, "NextContinuationToken").FirstOrDefault()?.Value ?? "";
        var isStated = bool.TryParse(Named(page, "IsTruncated").FirstOrDefault()?.Value, out var isTruncated);
        var hasMore = isStated ? isTruncated : token.Length > 0;
        return hasMore ? token : null;
    }

    private async Task<XElement> AskAsync(HttpMethod method, string name, (string Name, string Value)[] query, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        using var response = await SendAsync(method, name, query, body, cancellationToken);
        var text = await response.Content.ReadAsStringAsync(cancellationToken);
        try
        {
            // What is finished late fails with a success of HTTP.
            var answer = XElement.Parse(text);
            return answer.Name.LocalName == "Error" ? throw new SnapshotException($"{Place} rejected the request: {Text(answer, "Message")}") : answer;
        }
        catch (XmlException e)
        {
            throw new SnapshotException($"{Place} returned an invalid S3 response: {e.Message}", e);
        }
    }

    private async Task<HttpResponseMessage> SendAsync(HttpMethod method, string name, (string Name, string Value)[] query, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        var isDownload = method == HttpMethod.Get && name.Length > 0;
        var completesUpload = method == HttpMethod.Post && !body.IsEmpty;
        var guard = new StallGuard("the service", completesUpload ? s_completeTimeout : StallGuard.DefaultTimeout, _time);
        var stalls = 0;
        for (var attempt = 1; ; attempt++)
        {
            string reason;
            try
            {
                var response = await guard.RunAsync(SendOnceAsync, cancellationToken);
                if (response.IsSuccessStatusCode)
                {
                    return response;
                }

                using (response)
                {
                    reason = await ReasonAsync(response, cancellationToken);
                    if (response.StatusCode < HttpStatusCode.InternalServerError && response.StatusCode != HttpStatusCode.TooManyRequests)
                    {
                        throw new SnapshotException($"{Place} rejected the request: {reason}");
                    }
                }
            }
            catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                reason = e.Message;
                stalls += e is StalledException or OperationCanceledException ? 1 : 0;
            }

            if (attempt == Attempts || stalls == MaxStalls)
            {
                throw new SnapshotException($"{Place} is unavailable: {reason}", new IOException(reason));
            }

            await Task.Delay(TimeSpan.FromSeconds(1 << (attempt - 1)), _time, cancellationToken);
        }

        async Task<HttpResponseMessage> SendOnceAsync(Action progress, CancellationToken stop)
        {
            using var request = new HttpRequestMessage(method, _address.UrlOf(name, query));
            if (method == HttpMethod.Put || method == HttpMethod.Post)
            {
                request.Content = new S3Content(body, progress);
            }

            _signer.Sign(request, body.Span);
            progress();
            var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stop);
            try
            {
                if (!isDownload || !response.IsSuccessStatusCode)
                {
                    await response.Content.LoadIntoBufferAsync(MaxAnswerBytes, stop);
                }

                return response;
            }
            catch
            {
                response.Dispose();
                throw;
            }
        }
    }

    private static async Task<string> ReasonAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var text = await response.Content.ReadAsStringAsync(cancellationToken);
        try
        {
            return Named(XElement.Parse(text), "Message").FirstOrDefault()?.Value ?? $"{(int)response.StatusCode}";
        }
        catch (XmlException)
        {
            return $"{(int)response.StatusCode} {response.ReasonPhrase}";
        }
    }

    /// <summary>Takes a snapshot as it is written, and sends it part by part; it appears with its last one.</summary>
    private sealed class Upload(S3Target target, string name) : WriteOnlyStream
    {
        private readonly List<string> _tags = [];
        private byte[] _part = [];
        private string? _id;
        private int _length;

        public override void Write(ReadOnlySpan<byte> buffer) => throw new NotSupportedException("Synchronous writes are not supported");

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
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
                (await target.SendAsync(HttpMethod.Put, name, [], _part.AsMemory(0, _length), cancellationToken)).Dispose();
                return;
            }

            await SendPartAsync(cancellationToken);
            var parts = new XElement("CompleteMultipartUpload", _tags.Select((tag, i) => new XElement("Part", new XElement("PartNumber", i + 1), new XElement("ETag", tag))));
            await target.AskAsync(HttpMethod.Post, name, [("uploadId", _id)], Encoding.UTF8.GetBytes(parts.ToString(SaveOptions.DisableFormatting)), cancellationToken);
        }

        /// <summary>Removes the parts that were sent, which would cost money for ever.</summary>
        public async Task GiveUpAsync()
        {
            if (_id is not null)
            {
                try
                {
                    using var deadline = new CancellationTokenSource(s_abortTimeout, target._time);
                    (await target.SendAsync(HttpMethod.Delete, name, [("uploadId", _id)], default, deadline.Token)).Dispose();
                }
                catch (Exception e) when (e is SnapshotException or OperationCanceledException)
                {
                    // The first failure says more.
                }
            }
        }

        private async Task SendPartAsync(CancellationToken cancellationToken)
        {
            _id ??= Text(await target.AskAsync(HttpMethod.Post, name, [("uploads", "")], default, cancellationToken), "UploadId");
            using var response = await target.SendAsync(
                HttpMethod.Put, name, [("partNumber", (_tags.Count + 1).ToString(CultureInfo.InvariantCulture)), ("uploadId", _id)], _part.AsMemory(0, _length), cancellationToken);
            _tags.Add(response.Headers.ETag?.ToString() ?? throw new SnapshotException("The S3 service returned no ETag for an uploaded part"));
            _length = 0;
        }
    }
}
