using Microsoft.AspNetCore.Http;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Ingress.Routing;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Decides which requests each path of an Ingress gets.</summary>
internal sealed class IngressMatches(
    List<IngressObject> ingresses,
    IngressRules rules,
    References references,
    Plan plan
)
{
    private readonly HashSet<(string? Namespace, string Host, string Path, bool IsExact)> _paths =
    [
        .. from ingress in ingresses
        from entry in RouteClassifier.PathsOf(ingress)
        select (ingress.Metadata.Namespace, entry.Host, TextOf(entry.Path), entry.Path.PathType == "Exact"),
    ];

    public static string TextOf(HTTPIngressPath path) => string.IsNullOrEmpty(path.Path) ? "/" : path.Path;

    public IEnumerable<RouteMatch> Compile(IngressObject ingress, string host, List<HTTPIngressPath> paths)
    {
        var nginx = references.Classifier.AnnotationsOf(ingress);
        var space = ingress.Metadata.Namespace;
        if (
            nginx["app-root"] is { } root
            && !nginx.IsCanary
            && paths.Find(path => !RouteClassifier.IsAcmeChallenge(path.Path)) is { } first
            && Redirect("/", root, StatusCodes.Status302Found, first) is { } toRoot
        )
        {
            yield return toRoot;
        }

        foreach (var path in paths.Where(path => !nginx.IsCanary || RouteClassifier.IsAcmeChallenge(path.Path)))
        {
            var text = TextOf(path);
            if (MatchOf(ingress, host, path, rules.Compile(ingress, host, text, path.Backend)) is not { } match)
            {
                plan.Warn(ingress, "InvalidPath", $"\"{text}\" is not a valid request path");
                continue;
            }

            yield return match;

            // ingress-nginx splits the prefix /api into /api and /api/. The longer one can outrank another's pattern.
            var isSplit =
                path.PathType == "Prefix"
                && !text.EndsWith('/')
                && nginx.Flag("use-regex") != true
                && nginx.RewriteOf(text) is null;
            if (
                isSplit
                && match.Kind != PathKind.Exact
                && references.Classifier.UsesRegex(ingress, host)
                && MatchOf(ingress, host, new() { Path = text + "/", PathType = path.PathType }, match.Rule)
                    is { } below
            )
            {
                yield return below;
            }

            // nginx adds the slash of a path such as /docs/, unless /docs is a path too.
            var addsSlash =
                nginx.IsUsed
                && text is [_, _, .., '/']
                && !references.Classifier.UsesRegex(ingress, host)
                && !_paths.Contains((space, host, text[..^1], true))
                && !_paths.Contains((space, host, text[..^1], false));
            if (
                addsSlash
                && Redirect(
                    text[..^1],
                    "$scheme://$http_host$uri/$is_args$args",
                    StatusCodes.Status301MovedPermanently,
                    path
                )
                    is { } toSlash
            )
            {
                yield return toSlash;
            }
        }

        RouteMatch? Redirect(string from, string to, int status, HTTPIngressPath path)
        {
            var rule = rules.Compile(ingress, host, TextOf(path), path.Backend, NginxFilters.RedirectTo(to, status));
            return rule.Filters.Redirect is not null && RequestPath.TryParseWritten(from, out var parsed)
                ? new(rule, PathKind.Exact, parsed)
                : null;
        }
    }

    private RouteMatch? MatchOf(IngressObject ingress, string host, HTTPIngressPath path, Rule rule)
    {
        var text = TextOf(path);
        var isExact = path.PathType == "Exact";
        if (RouteClassifier.IsAcmeChallenge(text))
        {
            // An exact match precedes every pattern.
            return new RouteMatch(rule, PathKind.Exact, new RequestPath(text, text));
        }

        // As a pattern, an exact path would take all requests from a prefix with the same text.
        var isPattern =
            references.Classifier.UsesRegex(ingress, host)
            && !(isExact && _paths.Contains((ingress.Metadata.Namespace, host, text, false)));
        if (isPattern || (rule.IsRestricted && !rule.IsClosed && ClosedPaths.IsPattern(text)))
        {
            try
            {
                return PatternOf(ingress, path, rule);
            }
            catch (UnsupportedValueException e)
            {
                plan.Warn(
                    ingress,
                    "InvalidPath",
                    $"\"{text}\" {(rule.IsRestricted ? "answers 503" : "is matched as plain text")}. {e.Message}"
                );
                if (rule.IsRestricted)
                {
                    return ClosedPaths.Covering(Rule.Closed(rule.Meter), text);
                }
            }
        }

        // nginx reads ImplementationSpecific as a string prefix: a restriction on /admin also covers /admin.php.
        var isStringPrefix = path.PathType == "ImplementationSpecific" && (rule.IsClosed || !text.EndsWith('/'));
        if (rule.IsRestricted && (isStringPrefix || ClosedPaths.IsPattern(text)))
        {
            return ClosedPaths.Covering(rule, text);
        }

        if (!RequestPath.TryParseWritten(text, out var parsed))
        {
            return null;
        }

        return isExact ? new RouteMatch(rule, PathKind.Exact, parsed) : RouteMatch.OfPrefix(rule, parsed);
    }

    // Ranked as a prefix: the longest text comes first, as in ingress-nginx.
    private RouteMatch PatternOf(IngressObject ingress, HTTPIngressPath path, Rule rule)
    {
        var text = TextOf(path);
        var match = new RouteMatch(rule, PathKind.Prefix, new RequestPath(text == "/" ? "" : text, ""));
        return LinearPattern.IsLiteral(text) && RequestPath.TryParseWritten(text, out var literal)
            ? match with
            {
                TextPrefix = literal,
            }
            : match with
            {
                DecodedPattern = references.NginxPattern(ingress, LinearPattern.OfPath(text)),
            };
    }
}
