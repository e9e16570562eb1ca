using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Routes;

namespace Trireme.Ingress.Routing;

/// <summary>Fills URL templates with values from a request.</summary>
internal static class Templates
{
    private const string SafeInQuery = "-._~/:@,";
    private const string SafeInPath = SafeInQuery + "!$&'()*+;=";

    public static string Expand(string template, Exchange exchange)
    {
        Match? captures = null;
        var mark = template.IndexOf('?', StringComparison.Ordinal) is >= 0 and var found ? found : template.Length;
        return NginxTemplate.Expand(template[..mark], name => ValueOf(name, SafeInPath))
            + NginxTemplate.Expand(template[mark..], name => ValueOf(name, SafeInQuery));

        string ValueOf(string name, string safe)
        {
            if (name is not [var digit])
            {
                return Variable(name, exchange);
            }

            captures ??= exchange.Match!.DecodedPattern?.Match(RequestPath.Decoded(exchange.Path.Text));
            return Escape(captures?.Groups[digit - '0'].Value ?? "", safe);
        }
    }

    /// <summary>
    /// Expands a rewrite target. The request's query is appended, unless the target ends in a question mark.
    /// </summary>
    public static string ExpandWithQuery(string template, Exchange exchange)
    {
        var url = Expand(template.TrimEnd('?'), exchange);
        var separator = url.Contains('?', StringComparison.Ordinal) ? '&' : '?';
        return template.EndsWith('?') || exchange.Query.Length < 2 ? url : $"{url}{separator}{exchange.Query[1..]}";
    }

    /// <summary>
    /// Expands the target of a redirect. A path gets the request's origin, or a capture could name another host.
    /// </summary>
    public static string ExpandUrl(string template, Exchange exchange) =>
        Expand(template.StartsWith('/') ? "$scheme://$http_host" + template : template, exchange);

    /// <summary>Sets the Location header and returns 302.</summary>
    public static int Redirect(string template, HttpContext http, Exchange exchange)
    {
        http.Response.Headers.Location = ExpandUrl(template, exchange);
        return StatusCodes.Status302Found;
    }

    /// <summary>
    /// Sets the path and query for the backend. Returns false if a capture would leave the target's directory.
    /// </summary>
    public static bool TryRewrite(string template, Exchange exchange)
    {
        var parts = ExpandWithQuery(template, exchange).Replace("#", "%23", StringComparison.Ordinal).Split('?', 2);
        exchange.SentPath = parts[0].StartsWith('/') ? parts[0] : "/" + parts[0];
        exchange.Query = parts is [_, var query] ? "?" + query : "";

        // With /static(.*) and /public/$1, the request /static../secret would become /public/../secret.
        return RequestPath.TryParse(exchange.SentPath, out _)
            && !exchange.SentPath.Split('/').Any(segment => segment is "." or "..");
    }

    private static string Variable(string name, Exchange exchange) =>
        name switch
        {
            "scheme" or "pass_access_scheme" => exchange.Scheme,
            "host" => exchange.HostName.ToString().ToLowerInvariant(),
            "http_host" or "best_http_host" => exchange.Host,
            "request_uri" => exchange.Path.Text + exchange.Query,
            "escaped_request_uri" => Uri.EscapeDataString(exchange.Path.Text + exchange.Query),
            "uri" => exchange.Path.Text,
            "args" or "query_string" => exchange.Query.TrimStart('?'),
            "is_args" => exchange.Query.Length > 1 ? "?" : "",
            "request_method" => Uri.EscapeDataString(exchange.Method),
            "remote_addr" => exchange.Client,
            _ => throw new ArgumentOutOfRangeException(nameof(name), name, "The template was not validated"),
        };

    private static string Escape(string bytes, string safe)
    {
        var text = new StringBuilder(bytes.Length);
        foreach (var c in bytes)
        {
            if (char.IsAsciiLetterOrDigit(c) || safe.Contains(c, StringComparison.Ordinal))
            {
                text.Append(c);
            }
            else
            {
                text.Append(CultureInfo.InvariantCulture, $"%{(int)c:X2}");
            }
        }

        return text.ToString();
    }
}
