using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>An S3 service in process with one bucket. It believes no request whose signature it cannot make itself.</summary>
internal sealed partial class S3StandIn : IAsyncDisposable
{
    public const string KeyId = "AKIDEXAMPLE";
    public const string Secret = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";

    private readonly HttpListener _listener = new();
    private readonly ConcurrentDictionary<string, byte[]> _parts = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;

    public S3StandIn()
    {
        // Whatever a later SDK does by default, a test must stay on this machine.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Endpoint = new UriBuilder("http", "127.0.0.1", FreePort.Next()).Uri;
        _listener.Prefixes.Add(Endpoint.ToString());
        _listener.Start();
        _serving = ServeAsync();
    }

    public Uri Endpoint { get; }

    /// <summary>Objects by path, bucket included.</summary>
    public ConcurrentDictionary<string, byte[]> Objects { get; } = new();

    /// <summary>Parts of uploads that were neither finished nor given up.</summary>
    public int Pending => _parts.Count;

    /// <summary>How many requests are answered with 503 before the next one is served.</summary>
    public int Failures { get; set; }

    /// <summary>Chooses requests that get this status and the start of a body, and then nothing more.</summary>
    public Func<HttpListenerRequest, int?> Stall { get; set; } = _ => null;

    /// <summary>Replaces the content of every page of a listing.</summary>
    public string? Page { get; set; }

    /// <summary>Chooses requests that get status 200 with this body.</summary>
    public Func<HttpListenerRequest, string?> Override { get; set; } = _ => null;

    /// <summary>Whether uploads are refused.</summary>
    public bool IsReadOnly { get; set; }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _serving;
        _listener.Close();
        _stop.Dispose();
    }

    private async Task ServeAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                var context = await _listener.GetContextAsync().WaitAsync(_stop.Token);
                await RespondAsync(context).WaitAsync(_stop.Token);
            }
            catch (Exception e) when (e is HttpListenerException or IOException or OperationCanceledException)
            {
                // The client has timed out, or the test is over.
            }
        }
    }

    private async Task RespondAsync(HttpListenerContext context)
    {
        using var body = new MemoryStream();
        await context.Request.InputStream.CopyToAsync(body);
        if (Stall(context.Request) is { } stalled)
        {
            (context.Response.StatusCode, context.Response.ContentLength64) = (stalled, 1000);
            await context.Response.OutputStream.WriteAsync("<"u8.ToArray());
            return;
        }

        var (status, answer, tag) = Failures-- > 0 ? (503, "<Error><Message>busy</Message></Error>"u8.ToArray(), null) : Answer(context.Request, body.ToArray());
        context.Response.StatusCode = status;
        if (tag is not null)
        {
            context.Response.Headers["ETag"] = tag;
        }

        context.Response.ContentLength64 = answer.Length;
        await context.Response.OutputStream.WriteAsync(answer);
        context.Response.Close();
    }

    private (int Status, byte[] Answer, string? Tag) Answer(HttpListenerRequest request, byte[] body)
    {
        if (!IsSigned(request, body))
        {
            return (403, "<Error><Code>SignatureDoesNotMatch</Code><Message>The request signature does not match</Message></Error>"u8.ToArray(), null);
        }

        if (request.QueryString["x-id"] is not null)
        {
            return (400, "<Error><Message>Invalid query parameter: x-id</Message></Error>"u8.ToArray(), null);
        }

        if (Override(request) is { } text)
        {
            return (200, Encoding.UTF8.GetBytes(text), null);
        }

        var path = Uri.UnescapeDataString(request.Url!.AbsolutePath.Trim('/'));
        var upload = request.QueryString["uploadId"];
        switch (request.HttpMethod)
        {
#pragma warning disable CA5351 // As a bucket with Object Lock demands it.
            case "PUT" when request.Headers["Content-MD5"] != Convert.ToBase64String(MD5.HashData(body)):
#pragma warning restore CA5351
                return (400, "<Error><Message>Content-MD5 is missing or wrong</Message></Error>"u8.ToArray(), null);
            case "PUT" when IsReadOnly:
                return (403, "<Error><Message>read only</Message></Error>"u8.ToArray(), null);
            case "GET" when Page is not null:
                return (200, Encoding.UTF8.GetBytes($"<ListBucketResult>{Page}</ListBucketResult>"), null);
            case "PUT" when upload is not null:
                _parts[$"{upload}/{int.Parse(request.QueryString["partNumber"]!, CultureInfo.InvariantCulture):d5}"] = body;
                return (200, [], $"\"{Convert.ToHexStringLower(SHA256.HashData(body))}\"");
            case "PUT":
                Objects[path] = body;
                return (200, [], "\"one\"");
            case "POST" when upload is not null:
                var parts = _parts.Where(p => p.Key.StartsWith(upload + "/", StringComparison.Ordinal)).OrderBy(p => p.Key, StringComparer.Ordinal).ToList();
                var named = Tag().Matches(WebUtility.HtmlDecode(Encoding.UTF8.GetString(body))).Select(m => m.Groups[1].Value);
                if (!named.SequenceEqual(parts.Select(p => Convert.ToHexStringLower(SHA256.HashData(p.Value)))))
                {
                    return (400, "<Error><Message>InvalidPart</Message></Error>"u8.ToArray(), null);
                }

                Objects[path] = [.. parts.SelectMany(p => p.Value)];
                parts.ForEach(p => _parts.TryRemove(p.Key, out _));
                return (200, "<CompleteMultipartUploadResult/>"u8.ToArray(), null);
            case "POST":
                return (200, "<InitiateMultipartUploadResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><UploadId>u+1</UploadId></InitiateMultipartUploadResult>"u8.ToArray(), null);
            case "DELETE" when upload is not null:
                _parts.Clear();
                return (204, [], null);
            case "DELETE":
                Objects.TryRemove(path, out _);
                return (204, [], null);
            case "GET" when request.QueryString["list-type"] is not null:
                return (200, Encoding.UTF8.GetBytes(List(path, request.QueryString["prefix"]!, request.QueryString["continuation-token"])), null);
            default:
                return Objects.TryGetValue(path, out var found) ? (200, found, "\"0123456789abcdef0123456789abcdef\"") : (404, "<Error><Message>no such key</Message></Error>"u8.ToArray(), null);
        }
    }

    // One at a time, so that whoever lists has to ask again.
    private string List(string bucket, string prefix, string? after)
    {
        var keys = Objects.Keys.Select(k => k[(bucket.Length + 1)..])
            .Where(k => k.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(k, after) > 0).Order(StringComparer.Ordinal).ToList();
        var first = keys.Count > 0 ? $"<Contents><Key>{keys[0]}</Key><Size>{Objects[$"{bucket}/{keys[0]}"].Length}</Size></Contents>" : "";
        return $"<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{first}{(keys.Count > 1 ? $"<NextContinuationToken>{keys[0]}</NextContinuationToken>" : "")}</ListBucketResult>";
    }

    private static bool IsSigned(HttpListenerRequest request, byte[] body)
    {
        var match = Authorization().Match(request.Headers["Authorization"] ?? "");
        var hash = Convert.ToHexStringLower(SHA256.HashData(body));
        if (!match.Success || match.Groups["id"].Value != KeyId || request.Headers["x-amz-content-sha256"] != hash)
        {
            return false;
        }

        var (path, query) = request.RawUrl!.Split('?') is [var p, var q] ? (p, q) : (request.RawUrl, "");
        var sorted = string.Join('&', query.Split('&', StringSplitOptions.RemoveEmptyEntries).Select(pair => pair.Contains('=', StringComparison.Ordinal) ? pair : pair + "=").Order(StringComparer.Ordinal));
        var signed = match.Groups["headers"].Value;
        var canonical = new StringBuilder($"{request.HttpMethod}\n{path}\n{sorted}\n");
        foreach (var name in signed.Split(';'))
        {
            canonical.Append(CultureInfo.InvariantCulture, $"{name}:{request.Headers[name]}\n");
        }

        canonical.Append(CultureInfo.InvariantCulture, $"\n{signed}\n{hash}");
        var text = $"AWS4-HMAC-SHA256\n{request.Headers["x-amz-date"]}\n{match.Groups["scope"].Value}\n{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(canonical.ToString())))}";
        var key = match.Groups["scope"].Value.Split('/').Aggregate(Encoding.UTF8.GetBytes("AWS4" + Secret), (k, part) => HMACSHA256.HashData(k, Encoding.UTF8.GetBytes(part)));
        return Convert.ToHexStringLower(HMACSHA256.HashData(key, Encoding.UTF8.GetBytes(text))) == match.Groups["signature"].Value;
    }

    [GeneratedRegex("^AWS4-HMAC-SHA256 Credential=(?<id>[^/]+)/(?<scope>[^,]+), SignedHeaders=(?<headers>[^,]+), Signature=(?<signature>.+)$")]
    private static partial Regex Authorization();

    [GeneratedRegex("<ETag>\"([0-9a-f]+)\"</ETag>")]
    private static partial Regex Tag();
}
