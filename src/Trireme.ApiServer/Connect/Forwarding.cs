using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.ApiServer.Requests;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Connect;

/// <summary>Lets another server answer a request.</summary>
internal static class Forwarding
{
    private static readonly ForwarderRequestConfig s_config = new() { ActivityTimeout = TimeSpan.FromHours(4), AllowResponseBuffering = false };

    /// <summary>Passes the request on and the answer back, streams and upgraded connections too. Those end when this server drains.</summary>
    /// <exception cref="ApiStatusException">503: the other server was not reached; 500: it broke off before it had answered.</exception>
    public static async Task PassAsync(this IHttpForwarder forwarder, HttpContext http, HttpMessageInvoker invoker, PassThroughTransformer transformer, Version? version = null)
    {
        var context = RequestContext.Of(http);
        var draining = LongRunning.Is(context.Info) ? context.Draining : CancellationToken.None;
        var error = await forwarder.SendAsync(http, transformer.Target.GetLeftPart(UriPartial.Authority), invoker, s_config with { Version = version }, transformer, draining);
        if (error == ForwarderError.None || draining.IsCancellationRequested || http.Response.HasStarted)
        {
            return;
        }

        http.RequestAborted.ThrowIfCancellationRequested();
        var cause = http.Features.Get<IForwarderErrorFeature>()?.Exception;
        var message = $"error trying to reach service: {cause?.GetBaseException().Message ?? error.ToString()}";
        throw error is ForwarderError.Request or ForwarderError.RequestTimedOut or ForwarderError.NoAvailableDestinations
            ? new ApiStatusException(ApiStatus.ServiceUnavailable(message, retryAfterSeconds: 0))
            : new ApiStatusException(ApiStatus.InternalError(message));
    }
}
