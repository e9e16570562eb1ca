using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Access;

/// <summary>HTTP basic authentication. The backend does not get the password.</summary>
internal sealed class BasicLogin(PasswordFile users, string realm) : ILogin
{
    private readonly string _challenge = $"Basic realm=\"{Quotable(realm)}\"";

    public async ValueTask<int?> CheckAsync(HttpContext http, Exchange exchange)
    {
        switch (await users.AcceptsAsync(http.Request.Headers.Authorization.ToString(), http.RequestAborted))
        {
            case true:
                Skip(http.Request.Headers);
                return null;
            case false:
                http.Response.Headers.WWWAuthenticate = _challenge;
                return StatusCodes.Status401Unauthorized;
            default:
                return StatusCodes.Status503ServiceUnavailable;
        }
    }

    public void Skip(IHeaderDictionary headers) => headers.Remove("Authorization");

    private static string Quotable(string text) =>
        Encoding.Latin1.GetString(
            Encoding.UTF8.GetBytes(text.Where(c => !char.IsControl(c) && c is not ('"' or '\\')).ToArray())
        );
}
