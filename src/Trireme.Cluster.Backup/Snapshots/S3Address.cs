using System.Globalization;

namespace Trireme.Cluster.Snapshots;

/// <summary>A parsed <c>s3://BUCKET/PREFIX?endpoint=URL&amp;region=NAME&amp;addressing=path|virtual</c>.</summary>
/// <param name="Bucket">The bucket's name.</param>
/// <param name="Prefix">Empty, or ends with a slash.</param>
/// <param name="Region">Part of each signature.</param>
/// <param name="Endpoint">The service, without the bucket.</param>
/// <param name="IsVirtualHosted">Whether the bucket goes into the host name instead of the path.</param>
internal sealed record S3Address(string Bucket, string Prefix, string Region, Uri Endpoint, bool IsVirtualHosted)
{
    /// <summary>The option <c>asOf</c>: shows a versioned bucket as it was at that time.</summary>
    public DateTimeOffset? AsOf { get; init; }

    /// <summary>Whether objects behind a delete marker are shown.</summary>
    public bool ShowsDeleted { get; init; }

    /// <exception cref="SnapshotException">The text is not a valid address.</exception>
    public static S3Address Parse(string place)
    {
        if (!Uri.TryCreate(place, UriKind.Absolute, out var url) || url.Host.Length == 0)
        {
            throw new SnapshotException($"{place} has no bucket name: expected s3://BUCKET/PREFIX");
        }

        var bucket = url.Host;
        var region = Option(url, "region") ?? "us-east-1";
        var service = Option(url, "endpoint") ?? $"https://s3.{region}.amazonaws.com";
        if (!Uri.TryCreate(service, UriKind.Absolute, out var endpoint) || endpoint.Scheme is not ("http" or "https"))
        {
            throw new SnapshotException(
                $"{service} is not a valid S3 endpoint: use a URL such as endpoint=https://s3.example.org"
            );
        }

        // An endpoint that just repeats the bucket worked in earlier versions, which ignored its path.
        var path = endpoint.AbsolutePath.TrimEnd('/');
        var root = path == $"/{bucket}" ? "" : path;
        var isVirtualHosted = Option(url, "addressing") switch
        {
            null or "path" => false,
            "virtual" when endpoint.HostNameType == UriHostNameType.Dns => true,
            "virtual" => throw new SnapshotException($"addressing=virtual needs a host name, not {endpoint.Host}"),
            var other => throw new SnapshotException($"addressing must be path or virtual, not '{other}'"),
        };
        var prefix = Uri.UnescapeDataString(url.AbsolutePath).Trim('/');
        return new(
            bucket,
            prefix.Length > 0 ? prefix + "/" : "",
            region,
            new Uri(endpoint, root + "/"),
            isVirtualHosted
        )
        {
            AsOf = Option(url, "asOf") is { } time ? ParseTime(time) : null,
        };
    }

    private static DateTimeOffset ParseTime(string text) =>
        DateTimeOffset.TryParseExact(
            text,
            "yyyy-MM-dd'T'HH:mm:ssK",
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time
            : throw new SnapshotException($"asOf must be a time such as 2027-01-31T08:00:00Z, not '{text}'");

    private static string? Option(Uri url, string name)
    {
        var options = url.Query.TrimStart('?').Split('&');
        return Array.FindAll(options, o => o.StartsWith(name + "=", StringComparison.Ordinal)) switch
        {
            [] => null,
            [var option] => Uri.UnescapeDataString(option[(name.Length + 1)..]),
            _ => throw new SnapshotException($"The S3 option {name} is given more than once"),
        };
    }
}
