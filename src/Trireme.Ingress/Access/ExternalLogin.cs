using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Trireme.Api.Routes;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Access;

/// <summary>Asks another server about each request. It gets the headers, and never the body.</summary>
internal sealed record ExternalLogin(AuthClient Client, AuthUrl Url) : ILogin
{
    /// <summary>Set if the URL names a Service.</summary>
    public Upstream? Service { get; init; }

    public HttpMethod Method { get; init; } = HttpMethod.Get;

    /// <summary>Template of the URL to which a 401 redirects.</summary>
    public string? SignIn { get; init; }

    public string ReturnTo { get; init; } = "$request_uri";

    /// <summary>Headers that the backend gets from the server's response, and never from the client.</summary>
    public string[] ResponseHeaders { get; init; } = [];

    public bool AlwaysSetsCookies { get; init; }

    public void Skip(IHeaderDictionary headers) => ForwardedHeaders.Remove(headers, ResponseHeaders);

    public async ValueTask<int?> CheckAsync(HttpContext http, Exchange exchange)
    {
        // The URL may lead back to the rule that it protects.
        if (ForwardedHeaders.Via(http.Request.Headers.Via) is not { } via)
        {
            return StatusCodes.Status508LoopDetected;
        }

        using var request = NewRequest(http.Request, exchange, via);

        // Refused and not dropped: the backend would get a header that the login server has not judged.
        if (request.Headers.NonValidated.SelectMany(header => header.Value).Any(HasControlCharacter))
        {
            return StatusCodes.Status400BadRequest;
        }

        var target = Templates.Expand(Url.Target, exchange);
        using var response = await Client.SendAsync(
            request,
            Url with
            {
                Target = target,
            },
            Service,
            exchange,
            http.RequestAborted
        );
        if (response is null)
        {
            return StatusCodes.Status500InternalServerError;
        }

        string[] copied = [.. ResponseHeaders, "Set-Cookie", "WWW-Authenticate"];
        if (copied.Any(name => ValuesOf(response, name).Any(HasControlCharacter)))
        {
            Client.Report(exchange, "the server answered with a control character in a header");
            return StatusCodes.Status500InternalServerError;
        }

        var signsIn = response.StatusCode == HttpStatusCode.Unauthorized && SignIn is not null;
        if (response.IsSuccessStatusCode || signsIn || AlwaysSetsCookies)
        {
            http.Response.Headers.SetCookie = ValuesOf(response, "Set-Cookie");
        }

        if (response.IsSuccessStatusCode)
        {
            Skip(http.Request.Headers);
            foreach (var name in ResponseHeaders)
            {
                http.Request.Headers[name] = ValuesOf(response, name);
            }

            return null;
        }

        switch (response.StatusCode)
        {
            case HttpStatusCode.Unauthorized when signsIn:
                return Templates.Redirect(SignIn!, http, exchange);
            case HttpStatusCode.Unauthorized:
                http.Response.Headers.Append("WWW-Authenticate", ValuesOf(response, "WWW-Authenticate"));
                return StatusCodes.Status401Unauthorized;
            case HttpStatusCode.Forbidden:
                return StatusCodes.Status403Forbidden;
            default:
                Client.Report(exchange, $"the server answered {(int)response.StatusCode}");
                return StatusCodes.Status500InternalServerError;
        }
    }

    // .NET's client writes values as they are, and some versions of Kestrel let line breaks through.
    // Characters above ASCII are bytes of some encoding here, so char.IsControl would refuse UTF-8.
    private static bool HasControlCharacter(string? value) =>
        value?.Any(character => character is (< ' ' and not '\t') or '\x7f') == true;

    private static StringValues ValuesOf(HttpResponseMessage response, string name) =>
        response.Headers.NonValidated.TryGetValues(name, out var values) ? new StringValues([.. values]) : default;

    private HttpRequestMessage NewRequest(HttpRequest original, Exchange exchange, string via)
    {
        var uri = exchange.Path.Text + exchange.Query;
        var host = Url.Host ?? exchange.HostName.ToString();
        var own = new Dictionary<string, StringValues>(StringComparer.OrdinalIgnoreCase)
        {
            ["Host"] = host,
            ["Via"] = via,
            ["Cookie"] =
                original.Headers.Cookie.Count > 1
                    ? string.Join("; ", original.Headers.Cookie.ToArray())
                    : original.Headers.Cookie,
            ["X-Original-URL"] = $"{exchange.Scheme}://{exchange.Host}{uri}",
            ["X-Original-URI"] = uri,
            ["X-Original-Method"] = exchange.Method,
            ["X-Forwarded-Uri"] = uri,
            ["X-Forwarded-Method"] = exchange.Method,
            ["X-Scheme"] = exchange.Scheme,
            ["X-Sent-From"] = "nginx-ingress-controller",
            ["X-Auth-Request-Redirect"] = Templates.Expand(ReturnTo, exchange),
        };
        var request = new HttpRequestMessage { Method = Method };
        var passed = original.Headers.Where(h =>
            !own.ContainsKey(h.Key.Replace('_', '-')) && !HeaderChanges.IsFraming(h.Key)
        );
        foreach (var (name, values) in own.Concat(passed).Where(header => header.Value.Count > 0))
        {
            request.Headers.TryAddWithoutValidation(name, values.ToArray());
        }

        return request;
    }
}
