using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Trireme.Ingress.Routing;

/// <summary>How a path is compared, in the order of precedence.</summary>
internal enum PathKind
{
    Exact,
    Pattern,
    Prefix,

    /// <summary>A method of gRPC in whichever service.</summary>
    Suffix,
}

/// <summary>A header or a parameter of the query that a request must have.</summary>
internal sealed record TextMatch(string Name, string Value, Regex? Pattern)
{
    public bool Accepts(ReadOnlySpan<char> value) => Pattern?.IsMatch(value) ?? value.SequenceEqual(Value);
}

/// <summary>Which requests a rule gets.</summary>
internal sealed record RouteMatch(Rule Rule, PathKind Kind, RequestPath Path)
{
    public Regex? Pattern { get; init; }

    /// <summary>If set, any path that starts with this text in any case matches, and <see cref="Path"/> only decides precedence.</summary>
    public RequestPath? TextPrefix { get; init; }

    /// <summary>If set, it is searched in the decoded path, and <see cref="Path"/> only decides precedence.</summary>
    public Regex? DecodedPattern { get; init; }

    public string? Method { get; init; }

    public TextMatch[] Headers { get; init; } = [];

    public TextMatch[] Query { get; init; } = [];

    /// <summary>For calls of gRPC only: the lengths of service and method as they were written.</summary>
    public (int Service, int Method)? Grpc { get; init; }

    public bool HasPatterns => (Pattern ?? DecodedPattern ?? Rule.Canary?.HeaderValue?.Pattern) is not null
        || Array.Exists(Headers, header => header.Pattern is not null) || Array.Exists(Query, parameter => parameter.Pattern is not null);

    /// <summary>A prefix is one of whole segments, and a slash at its end says nothing.</summary>
    public static RouteMatch OfPrefix(Rule rule, RequestPath path) => new(rule, PathKind.Prefix, new RequestPath(path.Text.TrimEnd('/'), path.Loose.TrimEnd('/')));

    /// <summary>By the precedence of Gateway API, which is also that of Ingresses. Of equals a closed one comes first; the others stay in their order.</summary>
    public static RouteMatch[] InOrder(IEnumerable<RouteMatch> matches) =>
    [
        .. matches.OrderByDescending(m => m.Grpc ?? (-1, -1))
            .ThenBy(m => m.Grpc is null ? (m.Kind, -m.Path.Text.Length) : default)
            .ThenByDescending(m => (m.Method is not null, m.Headers.Length, m.Query.Length, m.Rule.IsClosed))
            .ThenByDescending(m => m is { Kind: PathKind.Prefix, Grpc: null } ? m.Path.Text : "", StringComparer.Ordinal), // as ingress-nginx orders patterns of one length
    ];

    /// <exception cref="RegexMatchTimeoutException">A pattern takes too long.</exception>
    public bool Accepts(HttpRequest request, string method, RequestPath asked, bool loosely)
    {
        var (path, wanted) = loosely ? (asked.Loose, Path.Loose) : (asked.Text, Path.Text);
        var fits = Kind switch
        {
            _ when TextPrefix is { } start => path.StartsWith(loosely ? start.Loose : start.Text, StringComparison.OrdinalIgnoreCase),
            _ when DecodedPattern is { } pattern => pattern.IsMatch(RequestPath.Decoded(path)),
            PathKind.Exact => path == wanted,
            PathKind.Prefix => path.StartsWith(wanted, StringComparison.Ordinal) && (path.Length == wanted.Length || path[wanted.Length] == '/'),
            PathKind.Suffix => path.EndsWith(wanted, StringComparison.Ordinal),
            _ => Pattern!.IsMatch(path),
        };
        if (!fits || (Method is not null && Method != method) || (Grpc is not null && request.ContentType?.StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase) != true))
        {
            return false;
        }

        foreach (var header in Headers)
        {
            if (!request.Headers.TryGetValue(header.Name, out var values) || !header.Accepts(values.ToString()))
            {
                return false;
            }
        }

        foreach (var parameter in Query)
        {
            if (!Has(request.QueryString.Value, parameter))
            {
                return false;
            }
        }

        return true;
    }

    // Of several with one name the first counts.
    private static bool Has(string? query, TextMatch parameter)
    {
        foreach (var pair in new QueryStringEnumerable(query))
        {
            if (pair.DecodeName().Span.SequenceEqual(parameter.Name))
            {
                return parameter.Accepts(pair.DecodeValue().Span);
            }
        }

        return false;
    }
}
