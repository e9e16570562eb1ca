using Microsoft.AspNetCore.Http;
using Trireme.Primitives;

namespace Trireme.Audit.Page;

/// <summary>What can be done to the machines of a lab.</summary>
public interface ILabSwitches
{
    /// <summary>By machine, the names of what makes sense now.</summary>
    IReadOnlyDictionary<string, IReadOnlyList<string>> Offers();

    /// <summary>Does one of them.</summary>
    Task PressAsync(string machine, string offer, CancellationToken cancellationToken);
}

/// <summary>Answers below <c>/ui</c>. Whoever calls it has seen to who may: the three files hold nothing of the cluster, <c>/ui/picture</c> does.</summary>
/// <param name="picture">What is shown.</param>
/// <param name="lab">Null when this is none.</param>
public sealed class PageHandler(LivePicture picture, ILabSwitches? lab = null)
{
    /// <summary>Whether a path leads to more than a file.</summary>
    internal static bool IsPrivate(PathString path) => path.Value is "/ui/picture" or "/ui/fault";

    /// <summary>Answers one request.</summary>
    public async Task HandleAsync(HttpContext http)
    {
        var (request, response) = (http.Request, http.Response);

        // What pods serve through the API server's proxy has the same origin, and must get no hold of this page.
        response.Headers.ContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; form-action 'none'; frame-ancestors 'none'";
        response.Headers["Cross-Origin-Opener-Policy"] = "noopener-allow-popups";
        (response.Headers.XContentTypeOptions, response.Headers.CacheControl) = ("nosniff", "no-store");
        switch (request.Method, request.Path.Value)
        {
            case ("GET", "/" or "/ui"):
                response.Redirect("/ui/");
                break;
            case ("GET", "/ui/"):
                await SendAsync(response, "page.html", "text/html");
                break;
            case ("GET", "/ui/page.css"):
                await SendAsync(response, "page.css", "text/css");
                break;
            case ("GET", "/ui/page.js"):
                await SendAsync(response, "page.js", "text/javascript");
                break;
            case ("GET", "/ui/picture"):
                await response.WriteAsJsonAsync(await picture.GetAsync(http.RequestAborted) with { Lab = lab?.Offers() }, PageJson.Default.PageState, cancellationToken: http.RequestAborted);
                break;
            case ("POST", "/ui/fault") when lab is not null:
                await PressAsync(lab, request.Query["machine"].ToString(), request.Query["offer"].ToString(), response);
                break;
            default:
                response.StatusCode = StatusCodes.Status404NotFound;
                break;
        }
    }

    private static async Task PressAsync(ILabSwitches switches, string machine, string offer, HttpResponse response)
    {
        try
        {
            // Not to be left half done when the page is closed.
            await switches.PressAsync(machine, offer, CancellationToken.None);
            response.StatusCode = StatusCodes.Status204NoContent;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            (response.StatusCode, response.ContentType) = (StatusCodes.Status409Conflict, "text/plain; charset=utf-8");
            await response.WriteAsync(e.Message);
        }
    }

    private static async Task SendAsync(HttpResponse response, string file, string type)
    {
        response.ContentType = type + "; charset=utf-8";
        await using var content = typeof(PageHandler).Assembly.GetManifestResourceStream(file)!;
        await content.CopyToAsync(response.Body, response.HttpContext.RequestAborted);
    }
}
