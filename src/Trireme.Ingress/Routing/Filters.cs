using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Trireme.Ingress.Routing;

/// <summary>What a rule or one of its backends does to requests and answers. All texts in here have been checked.</summary>
internal sealed record Filters
{
    public static Filters None { get; } = new();

    public HeaderChanges? Request { get; init; }

    public HeaderChanges? Response { get; init; }

    public Location? Redirect { get; init; }

    public Location? Rewrite { get; init; }

    public Mirror[] Mirrors { get; init; } = [];

    public Cors? Cors { get; init; }
}

/// <summary>Gets copies of a share of the requests, from 0 to 1; its answers are dropped.</summary>
internal sealed record Mirror(Backend Backend, double Share, Dice Dice);

internal sealed record HeaderChanges((string Name, string Value)[] Set, (string Name, string Value)[] Add, string[] Remove)
{
    // They say where a message ends: who could change them could slip a request into a connection that other namespaces' requests use too.
    private static readonly HashSet<string> s_framing = new(StringComparer.OrdinalIgnoreCase)
    {
        "Content-Length", "Transfer-Encoding", "Connection", "Upgrade", "Keep-Alive", "TE", "Trailer", "Expect",
    };

    public static bool IsFraming(string name) => s_framing.Contains(name);

    /// <param name="headers">Those to change.</param>
    /// <param name="inOneLine">Whether what is added follows after a comma. Answers get another line: cookies cannot be joined.</param>
    public void Apply(IHeaderDictionary headers, bool inOneLine)
    {
        foreach (var name in Remove)
        {
            headers.Remove(name);
        }

        foreach (var (name, value) in Set)
        {
            headers[name] = value;
        }

        foreach (var (name, value) in Add)
        {
            var all = StringValues.Concat(headers[name], value);
            headers[name] = inOneLine && !name.Equals("Cookie", StringComparison.OrdinalIgnoreCase) ? all.ToString() : all;
        }
    }
}

/// <summary>The parts of a URL that a redirect or a rewrite changes; null leaves one as it is.</summary>
internal sealed record Location(string? Scheme, string? Host, int? Port, string? FullPath, string? Prefix, int Status)
{
    /// <summary>The whole URL of a redirect, or the path and query of a rewrite, with variables.</summary>
    public string? Template { get; init; }

    /// <summary>Whether a redirect appends the request's query to <see cref="Template"/>.</summary>
    public bool KeepsQuery { get; init; }

    /// <param name="path">Of the request.</param>
    /// <param name="match">That has chosen it.</param>
    public string PathOf(string path, RouteMatch match) =>
        FullPath ?? (Prefix is null ? path : string.Concat(Prefix, path.AsSpan(match.Path.Text.Length)) is { Length: > 0 } changed ? changed : "/");
}
