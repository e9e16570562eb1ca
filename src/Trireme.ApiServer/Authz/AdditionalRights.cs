using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>Requests that do more than their verb says need the right to that too.</summary>
internal static class AdditionalRights
{
    /// <summary>Asks whether the user may make the request that <paramref name="info"/> amounts to, and who impersonates them within bounds too.</summary>
    /// <exception cref="ApiStatusException">403: no.</exception>
    public static async ValueTask DemandAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        await DemandAsync(http, AuthorizationAttributes.Of(info, user));

        // Else who may only read as another would run commands in that one's pods, by a GET that becomes a web socket.
        if (RequestContext.Of(http) is { Impersonator: { } real, ImpersonationConstraint: { } constraint })
        {
            await DemandAsync(http, AuthorizationAttributes.Of(info, real) with { Verb = $"impersonate-on:{constraint.Split(':')[1]}:{info.Verb}" });
        }
    }

    private static async ValueTask DemandAsync(HttpContext http, AuthorizationAttributes attributes)
    {
        var answer = await RequestContext.Of(http).Authorizer.AuthorizeAsync(attributes, http.RequestAborted);
        if (!answer.IsAllowed)
        {
            throw ForbiddenStatus.Create(attributes, answer);
        }
    }
}
