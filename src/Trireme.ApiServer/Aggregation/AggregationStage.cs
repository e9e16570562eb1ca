using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Requests;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Aggregation;

/// <summary>Passes an authorized request on to the extension server whose version it names. A read that one replica fails goes to the next.</summary>
internal sealed class AggregationStage(ApiServices services, FrontProxy proxy, IHttpForwarder forwarder, RequestHandler next)
{
    private uint _turn;

    /// <exception cref="ApiStatusException">503: no replica answers.</exception>
    public Task InvokeAsync(HttpContext http, RequestContext context) =>
        ServerOf(context.Info) is { } server ? PassAsync(http, context, server) : next(http, context);

    private ExtensionServer? ServerOf(RequestInfo info) => info.IsResourceRequest
        ? services.Find(new GroupVersion(info.Group, info.Version))
        : info.Path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["apis", var group, var version] => services.Find(new GroupVersion(group, version)),
            ["openapi", "v3", "apis", var group, var version] when info.Verb == "get" && services.Find(new GroupVersion(group, version)) is { Version.HasOpenApi: true } server => server,
            _ => null,
        };

    private async Task PassAsync(HttpContext http, RequestContext context, ExtensionServer server)
    {
        // A server that has just started, or a renewed caBundle, costs no request.
        await server.Asked.WaitAsync(http.RequestAborted);
        if (server.Replicas is not { Count: > 0 } replicas)
        {
            throw new ApiStatusException(ApiStatus.ServiceUnavailable("the server is currently unable to handle the request", retryAfterSeconds: 0));
        }

        if (LongRunning.Is(context.Info))
        {
            context.ReleaseSlot();
        }

        // Of the very segments that were authorized: the other server must not read another path in them.
        var path = context.Info.Path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var first = (int)(Interlocked.Increment(ref _turn) % replicas.Count);
        for (var attempt = 1; ; attempt++)
        {
            var target = replicas[(first + attempt) % replicas.Count].At(path, http.Request.QueryString.Value ?? "");
            var transformer = new PassThroughTransformer(target, null) { Introduce = headers => proxy.Introduce(headers, context.User) };
            try
            {
                await forwarder.PassAsync(http, server.Connections!, transformer, HttpVersion.Version11);
                return;
            }
            catch (ApiStatusException) when (context.Info.IsReadOnly && attempt < replicas.Count)
            {
                http.Response.StatusCode = StatusCodes.Status200OK; // the forwarder takes any other for an answer that has begun
            }
        }
    }
}
