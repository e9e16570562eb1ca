using System.Buffers;
using Trireme.Api;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Planning;

/// <summary>A rule asks for what cannot be done.</summary>
internal sealed class UnsupportedValueException(string message) : Exception(message);

/// <summary>Turns the filters of a rule or a backend into what is done to requests. Whatever ends up in a header or a URL is checked here.</summary>
/// <param name="backend">Finds that of a mirror.</param>
/// <param name="dice">Makes one for a mirror.</param>
internal sealed class FilterCompiler(Func<Reference, Backend> backend, Func<Dice> dice)
{
    private static readonly SearchValues<char> s_token = SearchValues.Create("!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");

    /// <param name="specs">As written.</param>
    /// <param name="hasPrefix">Whether all matches of the rule are prefixes.</param>
    /// <exception cref="UnsupportedValueException">One cannot be applied. None may be left out: it may be what protects the backend.</exception>
    public Filters Compile(List<FilterSpec> specs, bool hasPrefix)
    {
        var filters = Filters.None;
        foreach (var spec in specs)
        {
            filters = spec switch
            {
                { Type: "RequestHeaderModifier", RequestHeaderModifier: { } headers } when filters.Request is null => filters with { Request = Headers(headers) },
                { Type: "ResponseHeaderModifier", ResponseHeaderModifier: { } headers } when filters.Response is null => filters with { Response = Headers(headers) },
                { Type: "RequestRedirect", RequestRedirect: { } to } when (filters.Redirect ?? filters.Rewrite) is null => filters with { Redirect = Location(to, hasPrefix) },
                { Type: "URLRewrite", UrlRewrite: { } to } when (filters.Redirect ?? filters.Rewrite) is null => filters with { Rewrite = Location(to, hasPrefix) },
                { Type: "RequestMirror", RequestMirror: { } mirror } => filters with { Mirrors = [.. filters.Mirrors, .. Mirror(mirror)] },
                { Type: "CORS", Cors: { } cors } when filters.Cors is null => filters with { Cors = Cors(cors) },
                _ => throw new UnsupportedValueException($"filter \"{spec.Type}\" is not supported, or conflicts with an earlier filter"),
            };
        }

        return filters;
    }

    private static HeaderChanges Headers(HeaderFilterSpec spec) => new(Pairs(spec.Set), Pairs(spec.Add), [.. spec.Remove.Select(Name)]);

    private static (string, string)[] Pairs(List<HeaderSpec> headers) => [.. headers.DistinctBy(h => h.Name, StringComparer.OrdinalIgnoreCase).Select(h => (Name(h.Name), Value(h.Value)))];

    private static string Name(string name) =>
        name.Length == 0 || name.AsSpan().ContainsAnyExcept(s_token) || HeaderChanges.IsFraming(name) ? throw new UnsupportedValueException($"header \"{name}\" cannot be changed") : name;

    private static string Value(string value) =>
        value.Replace('\t', ' ').AsSpan().ContainsAnyExceptInRange(' ', '~') ? throw new UnsupportedValueException("the value of a header must consist of printable ASCII characters") : value;

    private static Location Location(LocationSpec spec, bool hasPrefix) => new(
        spec.Scheme is null or "http" or "https" ? spec.Scheme : throw new UnsupportedValueException($"scheme \"{spec.Scheme}\" is not supported"),
        spec.Hostname is null || NameRules.Dns1123Subdomain(spec.Hostname).Count == 0 ? spec.Hostname : throw new UnsupportedValueException($"\"{spec.Hostname}\" is not a valid hostname"),
        spec.Port,
        spec.Path is { Type: "ReplaceFullPath" } ? Path(spec.Path.ReplaceFullPath) : null,
        spec.Path switch
        {
            null or { Type: "ReplaceFullPath" } => null,
            { Type: "ReplacePrefixMatch" } when hasPrefix => Path(spec.Path.ReplacePrefixMatch).TrimEnd('/'),
            _ => throw new UnsupportedValueException($"\"{spec.Path.Type}\" is not supported with these matches"),
        },
        spec.StatusCode is 301 or 302 or 303 or 307 or 308 ? spec.StatusCode : throw new UnsupportedValueException($"status {spec.StatusCode} is not a redirect code"));

    private static string Path(string written) =>
        RequestPath.TryParseWritten(written.StartsWith('/') ? written : "/" + written, out var path) ? path.Text : throw new UnsupportedValueException($"\"{written}\" is not a valid path");

    private static Cors Cors(CorsSpec spec)
    {
        // Browsers leave out the usual port.
        var origins = spec.AllowOrigins.Select(o => o.EndsWith(o.StartsWith("https:", StringComparison.Ordinal) ? ":443" : ":80", StringComparison.Ordinal) ? o[..o.LastIndexOf(':')] : o);
        return new([.. origins], spec.AllowCredentials, Joined(spec.AllowMethods), Joined(spec.AllowHeaders), Joined(spec.ExposeHeaders), spec.MaxAge);

        static string Joined(List<string> names) => names.Contains("*") ? "*" : Value(string.Join(", ", names));
    }

    // One that leads nowhere is left out, and a condition says so.
    private Mirror[] Mirror(MirrorSpec spec) => backend(spec.BackendRef) is { Upstream: not null } found
        ? [new Mirror(found, spec.Fraction is { } fraction ? (double)fraction.Numerator / Math.Max(1, fraction.Denominator) : spec.Percent / 100.0, dice())]
        : [];
}
