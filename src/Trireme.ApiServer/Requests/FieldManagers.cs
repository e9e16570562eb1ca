using Microsoft.AspNetCore.Http;

namespace Trireme.ApiServer.Requests;

/// <summary>Who owns the fields that a request sets.</summary>
internal static class FieldManagers
{
    /// <summary>The name that the client gives; without one Kubernetes takes that of its program.</summary>
    public static string Of(HttpContext http)
    {
        if (http.Request.Query["fieldManager"].ToString() is { Length: > 0 } given)
        {
            return given;
        }

        var agent = http.Request.Headers.UserAgent.ToString();
        var slash = agent.IndexOf('/', StringComparison.Ordinal);
        return slash > 0 ? agent[..slash] : agent.Length > 0 ? agent : "unknown";
    }
}
