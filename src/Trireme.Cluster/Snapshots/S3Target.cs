using System.Globalization;
using System.Net;
using System.Text;
using System.Xml;
using System.Xml.Linq;
using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Snapshots in a bucket of an S3-compatible service: <c>s3://BUCKET/PREFIX?endpoint=URL&amp;region=NAME</c>.</summary>
/// <remarks>Six calls of a stable protocol: a client library would be larger than all the rest of this program's snapshots.</remarks>
internal sealed class S3Target : ISnapshotTarget
{
    /// <summary>Beginning of such a place.</summary>
    public const string Scheme = "s3://";

    /// <summary>File in the machine's directory that holds the key.</summary>
    public const string CredentialsFile = "s3-credentials";

    private const int Attempts = 4;

    private readonly HttpClient _http;
    private readonly S3Signer _signer;
    private readonly TimeProvider _time;
    private readonly Uri _endpoint;
    private readonly string _bucket;
    private readonly string _prefix;

    private S3Target(Uri place, S3Credentials credentials, TimeProvider time)
    {
        var query = place.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries).Select(p => p.Split('=', 2)).Where(p => p.Length == 2)
            .ToDictionary(p => p[0], p => Uri.UnescapeDataString(p[1]), StringComparer.Ordinal);
        var region = query.GetValueOrDefault("region") ?? "us-east-1";
        _bucket = place.Host;
        _prefix = Uri.UnescapeDataString(place.AbsolutePath).Trim('/') is { Length: > 0 } prefix ? prefix + "/" : "";
        _endpoint = query.GetValueOrDefault("endpoint") is { } given
            ? Uri.TryCreate(given, UriKind.Absolute, out var url) ? url : throw new SnapshotException($"{given} is no address of an S3 service: want for example endpoint=https://s3.example.org")
            : new UriBuilder("https", $"s3.{region}.amazonaws.com").Uri;
        Place = $"{Scheme}{_bucket}/{_prefix}";
        _signer = new S3Signer(credentials, region, time);
        _time = time;
        _http = new HttpClient { Timeout = TimeSpan.FromMinutes(5) };
    }

    /// <inheritdoc/>
    public string Place { get; }

    /// <summary>How much is sent at once. S3 takes no less than 5 MiB but for the last part, and no more than 10,000 parts.</summary>
    internal int PartLength { get; init; } = 32 << 20;

    /// <summary>Opens a place.</summary>
    /// <exception cref="SnapshotException">It makes no sense, or there is no key for it.</exception>
    public static S3Target Open(MachineDirectory directory, string place, TimeProvider time) =>
        Open(place, S3Credentials.Read(Path.Combine(directory.Root, CredentialsFile)), time);

    internal static S3Target Open(string place, S3Credentials credentials, TimeProvider time, int? partLength = null)
    {
        var url = Uri.TryCreate(place, UriKind.Absolute, out var parsed) && parsed.Host.Length > 0 ? parsed : throw new SnapshotException($"{place} names no bucket: want s3://BUCKET/PREFIX");
        return partLength is { } length ? new S3Target(url, credentials, time) { PartLength = length } : new S3Target(url, credentials, time);
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<StoredSnapshot>> ListAsync(CancellationToken cancellationToken)
    {
        var found = new List<StoredSnapshot>();
        string? next = null;
        do
        {
            var answer = await AskAsync(
                HttpMethod.Get, "", next is null ? [("list-type", "2"), ("prefix", _prefix)] : [("continuation-token", next), ("list-type", "2"), ("prefix", _prefix)], default, cancellationToken);
            foreach (var item in Named(answer, "Contents"))
            {
                var name = Text(item, "Key")[_prefix.Length..];
                if (!name.Contains('/', StringComparison.Ordinal) && name.EndsWith(SnapshotName.Ending, StringComparison.Ordinal))
                {
                    found.Add(new StoredSnapshot(name, long.Parse(Text(item, "Size"), CultureInfo.InvariantCulture)));
                }
            }

            next = Named(answer, "NextContinuationToken").FirstOrDefault()?.Value;
        }
        while (next is not null);
        return [.. found.OrderBy(s => s.Name, StringComparer.Ordinal)];
    }

    /// <inheritdoc/>
    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        var response = await SendAsync(HttpMethod.Get, name, [], default, cancellationToken);
        return await response.Content.ReadAsStreamAsync(cancellationToken);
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

    private static IEnumerable<XElement> Named(XElement element, string name) => element.Descendants().Where(e => e.Name.LocalName == name);

    private static string Text(XElement element, string name) => Named(element, name).FirstOrDefault()?.Value ?? throw new SnapshotException($"The S3 service gives an answer without {name}");

    private async Task<XElement> AskAsync(HttpMethod method, string name, (string Name, string Value)[] query, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        using var response = await SendAsync(method, name, query, body, cancellationToken);
        var text = await response.Content.ReadAsStringAsync(cancellationToken);
        try
        {
            // What is finished late fails with a success of HTTP.
            var answer = XElement.Parse(text);
            return answer.Name.LocalName == "Error" ? throw new SnapshotException($"{Place} refuses: {Text(answer, "Message")}") : answer;
        }
        catch (XmlException e)
        {
            throw new SnapshotException($"What answers for {Place} is no S3 service: {e.Message}", e);
        }
    }

    private async Task<HttpResponseMessage> SendAsync(HttpMethod method, string name, (string Name, string Value)[] query, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        var path = string.Join('/', (name.Length > 0 ? $"{_bucket}/{_prefix}{name}" : _bucket).Split('/').Select(Uri.EscapeDataString));
        var url = new UriBuilder(_endpoint) { Path = path, Query = string.Join('&', query.Select(q => $"{q.Name}={Uri.EscapeDataString(q.Value)}")) }.Uri;
        for (var attempt = 1; ; attempt++)
        {
            using var request = new HttpRequestMessage(method, url);
            if (method == HttpMethod.Put || method == HttpMethod.Post)
            {
                request.Content = new ReadOnlyMemoryContent(body);
            }

            _signer.Sign(request, body.Span);
            string reason;
            try
            {
                var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
                if (response.IsSuccessStatusCode)
                {
                    return response;
                }

                using (response)
                {
                    reason = await ReasonAsync(response, cancellationToken);
                    if (response.StatusCode < HttpStatusCode.InternalServerError && response.StatusCode != HttpStatusCode.TooManyRequests)
                    {
                        throw new SnapshotException($"{Place} refuses: {reason}");
                    }
                }
            }
            catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                reason = e.Message;
            }

            if (attempt == Attempts)
            {
                throw new SnapshotException($"{Place} cannot be used now: {reason}");
            }

            await Task.Delay(TimeSpan.FromSeconds(1 << (attempt - 1)), _time, cancellationToken);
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
        private readonly byte[] _part = new byte[target.PartLength];
        private readonly List<string> _tags = [];
        private string? _id;
        private int _length;

        public override void Write(ReadOnlySpan<byte> buffer) => throw new NotSupportedException("Parts are sent without blocking a thread");

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            while (buffer.Length > 0)
            {
                if (_length == _part.Length)
                {
                    await SendPartAsync(cancellationToken);
                }

                var count = Math.Min(buffer.Length, _part.Length - _length);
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
                    (await target.SendAsync(HttpMethod.Delete, name, [("uploadId", _id)], default, CancellationToken.None)).Dispose();
                }
                catch (SnapshotException)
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
            _tags.Add(response.Headers.ETag?.ToString() ?? throw new SnapshotException("The S3 service does not name the part that it was sent"));
            _length = 0;
        }
    }
}
