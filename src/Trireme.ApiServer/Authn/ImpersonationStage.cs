using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authn;

/// <summary>
/// <c>Impersonate-User</c>, <c>-Group</c>, <c>-Uid</c> and <c>-Extra-*</c>: the request goes on as that user if the real one has the <see cref="ImpersonationRights"/>.
/// </summary>
/// <param name="authorizer">Knows the rights.</param>
/// <param name="holdSlot">Waits for a slot of flow control, and gives what releases it. Each question may be the call of a webhook: they count as a request of the real user.</param>
/// <param name="next">The rest of the pipeline.</param>
internal sealed class ImpersonationStage(IAuthorizer authorizer, Func<HttpContext, RequestContext, ValueTask<Action>> holdSlot, RequestHandler next)
{
    private const string UserHeader = "Impersonate-User";
    private const string GroupHeader = "Impersonate-Group";
    private const string UidHeader = "Impersonate-Uid";
    private const string ExtraPrefix = "Impersonate-Extra-";

    public Task InvokeAsync(HttpContext http, RequestContext context)
    {
        var headers = http.Request.Headers;
        var name = headers[UserHeader].ToString();
        var extras = headers.Where(h => h.Key.StartsWith(ExtraPrefix, StringComparison.OrdinalIgnoreCase)).ToList();
        if (name.Length == 0)
        {
            if (headers.ContainsKey(GroupHeader) || headers.ContainsKey(UidHeader) || extras.Count > 0)
            {
                throw new ApiStatusException(ApiStatus.BadRequest("requested impersonation of groups, uid or extra without impersonating a user"));
            }

            return next(http, context);
        }

        var extra = new Dictionary<string, IReadOnlyList<string>>(StringComparer.Ordinal);
        foreach (var (header, values) in extras)
        {
            extra[Uri.UnescapeDataString(header[ExtraPrefix.Length..]).ToLowerInvariant()] = [.. values.Select(v => v ?? "")];
        }

        return ImpersonateAsync(http, context, new(name, headers[UidHeader].ToString(), [.. headers[GroupHeader].Where(g => !string.IsNullOrEmpty(g)).Select(g => g!)], extra));
    }

    private async Task ImpersonateAsync(HttpContext http, RequestContext context, UserInfo wanted)
    {
        var release = await holdSlot(http, context);
        try
        {
            context.IsRefused = true; // until it is not
            var (user, constraint) = await new ImpersonationRights(authorizer, context.User, wanted, http.RequestAborted).DemandAsync(context.Info);
            (context.Impersonator, context.User, context.ImpersonationConstraint, context.IsRefused) = (context.User, user, constraint, false);
        }
        finally
        {
            release();
        }

        foreach (var header in http.Request.Headers.Keys.Where(k => k.StartsWith("Impersonate-", StringComparison.OrdinalIgnoreCase)).ToList())
        {
            http.Request.Headers.Remove(header);
        }

        await next(http, context);
    }
}
