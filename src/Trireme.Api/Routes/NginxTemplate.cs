using System.Text.RegularExpressions;

namespace Trireme.Api.Routes;

/// <summary>URLs and paths with nginx variables, such as <c>https://$host/login?rd=$escaped_request_uri</c>.</summary>
public static partial class NginxTemplate
{
    private const int MaxLength = 2048;
    private const int MaxVariables = 16;

    private static readonly string[] s_variables =
    [
        "scheme",
        "pass_access_scheme",
        "host",
        "http_host",
        "best_http_host",
        "request_uri",
        "escaped_request_uri",
        "uri",
        "args",
        "query_string",
        "is_args",
        "request_method",
        "remote_addr",
    ];

    /// <summary>Replaces each variable. Captures are named by their digit. Values are not expanded again.</summary>
    public static string Expand(string template, Func<string, string> valueOf) =>
        Variable().Replace(template, variable => valueOf(variable.Groups["name"].Value));

    /// <summary>Whether a template starts with a scheme.</summary>
    public static bool IsAbsolute(string template) => Scheme().IsMatch(template);

    /// <summary>Splits an <c>auth-url</c>. Returns null if it is invalid, or lets clients choose the server.</summary>
    public static AuthUrl? ParseAuthUrl(string template)
    {
        if (!IsValid(template) || AuthUrlParts().Match(template) is not { Success: true, Groups: var parts })
        {
            return null;
        }

        var isOwnHost = parts["own"].Success;
        var origin = $"{parts["scheme"]}://{(isOwnHost ? "host" : parts["host"].Value)}{parts["port"]}";
        var target = parts["target"].Value;
        return Uri.TryCreate(origin, UriKind.Absolute, out var url)
            ? new(url.Scheme, isOwnHost ? null : url.Host, url.Port, target is "" or ['?', ..] ? "/" + target : target)
            : null;
    }

    internal static bool IsValid(string template) =>
        template.Length <= MaxLength
        && template.AsSpan().Count('$') <= MaxVariables
        && !template.AsSpan().ContainsAnyExceptInRange('!', '~')
        && Variable()
            .Matches(template)
            .Select(variable => variable.Groups["name"].Value)
            .All(name => name is [>= '1' and <= '9'] || s_variables.Contains(name));

    [GeneratedRegex(@"\$(?:(?<name>[0-9]|\w+)|\{(?<name>\w+)\})")]
    private static partial Regex Variable();

    [GeneratedRegex(@"^(https?|\$scheme)://")]
    private static partial Regex Scheme();

    [GeneratedRegex(
        @"^(?<scheme>https?)://((?<own>\$(best_http_|http_)?host)|(?<host>[\w.-]+|\[[0-9a-fA-F:.]+\]))(?<port>:\d+)?"
            + @"(?<target>([/?]|\$request_uri)[^#]*)?$"
    )]
    private static partial Regex AuthUrlParts();
}

/// <summary>Where requests are authorized.</summary>
/// <param name="Scheme"><c>http</c> or <c>https</c>.</param>
/// <param name="Host">Null for the host of the request.</param>
/// <param name="Port">The TCP port.</param>
/// <param name="Target">A template of the path and query.</param>
public sealed record AuthUrl(string Scheme, string? Host, int Port, string Target);
