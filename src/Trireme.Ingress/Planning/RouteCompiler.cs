using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.Api.Routes;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Primitives;

namespace Trireme.Ingress.Planning;

/// <summary>The matches of one HTTPRoute, GRPCRoute or TLSRoute, and what is wrong with it.</summary>
/// <remarks>A rule whose filters cannot be applied keeps its requests and answers 500, so that they do not fall to a rule that is less careful.</remarks>
internal sealed class RouteCompiler
{
    private const int MaxAttempts = 10;

    private static readonly TimeSpan s_backoff = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_longest = TimeSpan.FromDays(24);

    private readonly GatewayObject<RouteSpec> _route;
    private readonly References _references;
    private readonly Stock _stock;
    private readonly RouteMeter _meter;
    private readonly FilterCompiler _filters;
    private readonly bool _isGrpc;
    private readonly TunnelMode _tunnel;

    public RouteCompiler(GatewayObject<RouteSpec> route, References references, Stock stock, TunnelMode tunnel)
    {
        _tunnel = tunnel;
        (_route, _references, _stock, _isGrpc, _meter) = (route, references, stock, route is GrpcRoute, references.MeterOf(route.Kind!, route));
        _filters = new FilterCompiler(Find, references.NewDice);
        var rules = route.Spec.Rules ?? (_isGrpc ? [] : [new RuleSpec()]);
        references.ReportIfClosed(route);
        var dropped = new List<string>();
        foreach (var (index, spec) in rules.Index())
        {
            var matches = spec.Matches.DefaultIfEmpty(new MatchSpec()).ToList();
            string? why = null;
            var rule = Try(() => RuleOf(spec, !_isGrpc && matches.TrueForAll(m => m.Path.Type == "PathPrefix")), ref why)
                ?? new Rule(_meter, [], references.NewDice()) { IsClosed = FiltersOf(spec).Any(f => AccessRestrictions.IsRestrictingFilter(f.Type)) };
            if (references.Classifier.IsRuleClosed(route, index))
            {
                rule = Rule.Closed(_meter, tunnel);
            }

            foreach (var match in matches)
            {
                if (Try(() => MatchOf(match, rule), ref why) is { } compiled)
                {
                    Matches.Add(compiled);
                }
                else if (rule.IsClosed)
                {
                    Matches.Add(ClosedPaths.Covering(rule, match.Path.Value));
                }
            }

            if (why is not null)
            {
                dropped.Add($"Dropped Rule {index}: {why}");
            }
        }

        Unsupported = dropped.Count == 0 ? null : new Problem("UnsupportedValue", string.Join("; ", dropped));
        HasNoValidRule = dropped.Count > 0 && dropped.Count == rules.Count;
    }

    public List<RouteMatch> Matches { get; } = [];

    /// <summary>The first reference that leads nowhere.</summary>
    public Problem? Unresolved { get; private set; }

    /// <summary>Of the rules that cannot be served.</summary>
    public Problem? Unsupported { get; }

    public bool HasNoValidRule { get; }

    private static T? Try<T>(Func<T> compile, ref string? why)
        where T : class
    {
        try
        {
            return compile();
        }
        catch (UnsupportedValueException e)
        {
            why ??= e.Message;
            return null;
        }
    }

    // Zero means none.
    private static TimeSpan? Duration(string? text) => text is null ? null
        : !GoDuration.TryParse(text, out var duration) || duration < TimeSpan.Zero ? throw new UnsupportedValueException($"\"{text}\" is not a valid duration")
        : duration == TimeSpan.Zero || duration > s_longest ? null : duration;

    private static RequestPath PathOf(string written) => RequestPath.TryParseWritten(written, out var path) ? path : throw new UnsupportedValueException($"\"{written}\" is not a valid path");

    private static string? Text(JsonElement? value, string name) =>
        value is { ValueKind: JsonValueKind.Object } obj && obj.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String
            && text.GetString() is { Length: > 0 } given ? given : null;

    private List<FilterSpec> FiltersOf(RuleSpec spec) => Unwaived([.. spec.Filters, .. spec.BackendRefs.SelectMany(b => b.Filters)]);

    private List<FilterSpec> Unwaived(List<FilterSpec> filters) =>
        AccessRestrictions.AreWaived(_route.Metadata) ? filters.FindAll(f => !AccessRestrictions.IsRestrictingFilter(f.Type)) : filters;

    private Backend Find(Reference to)
    {
        var (backend, problem) = _references.Backend(_route, to, _isGrpc, _tunnel);
        Unresolved ??= problem;
        return backend;
    }

    private Rule RuleOf(RuleSpec spec, bool hasPrefix)
    {
        if (FiltersOf(spec).Any(f => f.Type == "ExtensionRef"))
        {
            Unresolved ??= new Problem("InvalidKind", "ExtensionRef filters are not supported");
        }

        Backend[] backends = [.. spec.BackendRefs.Select(to => Find(to) with { Weight = Math.Max(0, to.Weight), Filters = _filters.Compile(Unwaived(to.Filters), hasPrefix) })];
        return spec.SessionPersistence is not null ? throw new UnsupportedValueException("sessionPersistence is not supported") : new Rule(_meter, backends, _references.NewDice())
        {
            WithoutBackend = _isGrpc ? 503 : 500, // clients of gRPC read that as UNAVAILABLE
            Filters = _filters.Compile(Unwaived(spec.Filters), hasPrefix),
            Timeout = Duration(spec.Timeouts?.Request),
            BackendTimeout = Duration(spec.Timeouts?.BackendRequest),
            RequiresHttps = RouteClassifier.RequiresHttps(_route),
            Tunnel = _tunnel,
            IsPatient = spec.Timeouts is not null,
            Retry = spec.Retry is not { } retry ? null
                : retry.Attempts > MaxAttempts ? throw new UnsupportedValueException($"retry.attempts must be at most {MaxAttempts}")
                : new RetryPolicy(retry.Attempts, [.. retry.Codes], retry.Backoff is null ? s_backoff : Duration(retry.Backoff) ?? TimeSpan.Zero),
        };
    }

    private RouteMatch MatchOf(MatchSpec spec, Rule rule)
    {
        var match = _isGrpc ? CallOf(spec.Method, rule) : spec.Path.Type switch
        {
            "PathPrefix" => RouteMatch.OfPrefix(rule, PathOf(spec.Path.Value)),
            "Exact" => new RouteMatch(rule, PathKind.Exact, PathOf(spec.Path.Value)),
            _ => new RouteMatch(rule, PathKind.Pattern, new RequestPath(spec.Path.Value, "")) { Pattern = Pattern(spec.Path.Type, spec.Path.Value) },
        };
        return match with
        {
            Method = spec.Method is { ValueKind: JsonValueKind.String } method ? method.GetString() : null,
            Headers = Values(spec.Headers, StringComparer.OrdinalIgnoreCase),
            Query = Values(spec.QueryParams, StringComparer.Ordinal),
        };
    }

    private RouteMatch CallOf(JsonElement? spec, Rule rule)
    {
        var (type, service, method) = (Text(spec, "type") ?? "Exact", Text(spec, "service"), Text(spec, "method"));
        var match = (type, service, method) switch
        {
            ("Exact", _, null) => RouteMatch.OfPrefix(rule, PathOf($"/{service?.TrimStart('.')}")),
            ("Exact", null, _) => new RouteMatch(rule, PathKind.Suffix, PathOf($"/{method}")),
            ("Exact", _, _) => new RouteMatch(rule, PathKind.Exact, PathOf($"/{service.TrimStart('.')}/{method}")),
            _ => new RouteMatch(rule, PathKind.Pattern, new RequestPath("", "")) { Pattern = Pattern(type, $"/(?:{Part(service)})/(?:{Part(method)})") },
        };
        return match with { Grpc = (service?.Length ?? 0, method?.Length ?? 0) };

        static string Part(string? pattern) => pattern?.TrimStart('^').TrimEnd('$') ?? "[^/]+";
    }

    // Of several with one name the first counts.
    private TextMatch[] Values(List<ValueMatchSpec> specs, StringComparer names) =>
        [.. specs.DistinctBy(s => s.Name, names).Select(s => new TextMatch(s.Name, s.Value, s.Type == "Exact" ? null : Pattern(s.Type, s.Value)))];

    private Regex Pattern(string type, string pattern) => type != "RegularExpression" ? throw new UnsupportedValueException($"matches of type \"{type}\" are not supported")
        : !_references.Patterns.TryTake(_route.Metadata.Namespace!, pattern) ? throw new UnsupportedValueException(_references.Patterns.Exceeded)
        : _stock.Patterns[pattern] ?? throw new UnsupportedValueException("a regular expression is invalid, is too large, or uses lookaround or backreferences");
}
