using System.Text.Json;

namespace Trireme.Ingress.Objects;

/// <summary>Of an HTTPRoute or a GRPCRoute: they differ in their matches only.</summary>
internal sealed class RouteSpec
{
    public List<Reference> ParentRefs { get; set; } = [];

    public List<string> Hostnames { get; set; } = [];

    public List<RuleSpec>? Rules { get; set; }
}

internal sealed class RuleSpec
{
    public List<MatchSpec> Matches { get; set; } = [];

    public List<FilterSpec> Filters { get; set; } = [];

    public List<Reference> BackendRefs { get; set; } = [];

    public TimeoutsSpec? Timeouts { get; set; }

    public RetrySpec? Retry { get; set; }

    public JsonElement? SessionPersistence { get; set; }
}

/// <summary>Its method is a text for HTTP, and an object for gRPC.</summary>
internal sealed class MatchSpec
{
    public PathMatchSpec Path { get; set; } = new();

    public List<ValueMatchSpec> Headers { get; set; } = [];

    public List<ValueMatchSpec> QueryParams { get; set; } = [];

    public JsonElement? Method { get; set; }
}

internal sealed class PathMatchSpec
{
    public string Type { get; set; } = "PathPrefix";

    public string Value { get; set; } = "/";
}

internal sealed class ValueMatchSpec
{
    public string Type { get; set; } = "Exact";

    public string Name { get; set; } = "";

    public string Value { get; set; } = "";
}

internal sealed class TimeoutsSpec
{
    public string? Request { get; set; }

    public string? BackendRequest { get; set; }
}

internal sealed class RetrySpec
{
    public List<int> Codes { get; set; } = [];

    public int Attempts { get; set; } = 1;

    public string? Backoff { get; set; }
}

internal sealed class FilterSpec
{
    public string Type { get; set; } = "";

    public HeaderFilterSpec? RequestHeaderModifier { get; set; }

    public HeaderFilterSpec? ResponseHeaderModifier { get; set; }

    public LocationSpec? RequestRedirect { get; set; }

    public LocationSpec? UrlRewrite { get; set; }

    public MirrorSpec? RequestMirror { get; set; }

    public CorsSpec? Cors { get; set; }
}

internal sealed class HeaderFilterSpec
{
    public List<HeaderSpec> Set { get; set; } = [];

    public List<HeaderSpec> Add { get; set; } = [];

    public List<string> Remove { get; set; } = [];
}

internal sealed class HeaderSpec
{
    public string Name { get; set; } = "";

    public string Value { get; set; } = "";
}

/// <summary>Of a redirect or a rewrite.</summary>
internal sealed class LocationSpec
{
    public string? Scheme { get; set; }

    public string? Hostname { get; set; }

    public PathModifierSpec? Path { get; set; }

    public int? Port { get; set; }

    public int StatusCode { get; set; } = 302;
}

internal sealed class PathModifierSpec
{
    public string Type { get; set; } = "";

    public string ReplaceFullPath { get; set; } = "";

    public string ReplacePrefixMatch { get; set; } = "";
}

internal sealed class MirrorSpec
{
    public Reference BackendRef { get; set; } = new();

    public int Percent { get; set; } = 100;

    public FractionSpec? Fraction { get; set; }
}

internal sealed class FractionSpec
{
    public int Numerator { get; set; }

    public int Denominator { get; set; } = 100;
}

internal sealed class CorsSpec
{
    public List<string> AllowOrigins { get; set; } = [];

    public bool AllowCredentials { get; set; }

    public List<string> AllowMethods { get; set; } = [];

    public List<string> AllowHeaders { get; set; } = [];

    public List<string> ExposeHeaders { get; set; } = [];

    public int MaxAge { get; set; } = 5;
}
