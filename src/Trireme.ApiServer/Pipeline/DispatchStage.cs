using System.Buffers;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.Api.Trash;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Discovery;
using Trireme.ApiServer.Health;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.ResourceMetrics;
using Trireme.Component.Metrics;

namespace Trireme.ApiServer.Pipeline;

/// <summary>The last stage: hands an authorized request to whoever answers it.</summary>
internal sealed class DispatchStage(
    IResourceRegistry resources,
    ConnectHandler connect,
    MetricsHandler usage,
    ComponentStatuses components,
    AccessReviews accessReviews,
    IdentityReviews identityReviews,
    TokenRequests tokenRequests,
    DiscoveryHandler discovery,
    ServerHealth health,
    MetricsRegistry metrics,
    byte[] version,
    Func<byte[]> openIdConfiguration,
    Func<byte[]> openIdKeys,
    RequestDelegate? page = null)
{
    /// <summary>What clients of core kinds on their way out are told with every answer, in Kubernetes' words.</summary>
    private static readonly Dictionary<string, string> s_deprecations = new(StringComparer.Ordinal)
    {
        ["componentstatuses"] = "v1 ComponentStatus is deprecated in v1.19+",
        ["endpoints"] = "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
    };

    /// <summary>Null serves neither <c>/statusz</c> nor <c>/flagz</c>.</summary>
    public StatusPages? StatusPages { get; init; }

    public Task InvokeAsync(HttpContext http, RequestContext context)
    {
        var (info, user) = (context.Info, context.User);
        if (info is { IsResourceRequest: true, Group: "" } && s_deprecations.TryGetValue(info.Resource, out var deprecation))
        {
            new Warnings(http).Add(deprecation);
        }

        if (!info.IsResourceRequest && http.Request.Path.StartsWithSegments(TrashEntry.Path, StringComparison.Ordinal))
        {
            return resources.HandleTrashAsync(http, info, user);
        }

        return info.IsResourceRequest ? ResourceAsync(http, info, user) : PathAsync(http, info);
    }

    // What has no objects in the store, or leads to a node, is answered here; everything else is the registry's.
    private Task ResourceAsync(HttpContext http, RequestInfo info, UserInfo user) => (info.Group, info.Version, info.Resource, info.Subresource) switch
    {
        // A name that a client has left empty must not make the next segment a name. What follows a proxy is somebody else's path.
        _ when (info.Subresource == "proxy" ? info.Path.AsSpan(0, info.Path.IndexOf("/proxy", StringComparison.Ordinal) + 1) : info.Path).Trim('/').Contains("//", StringComparison.Ordinal) =>
            throw new ApiStatusException(ApiStatus.NotFoundPath()),
        ("", "v1", "pods", var subresource) when LongRunning.IsStream(subresource) => ConnectAsync(http, info, user),
        ("", "v1", "nodes" or "services", "proxy") => ConnectAsync(http, info, user),
        ("", "v1", "serviceaccounts", "token") => tokenRequests.HandleAsync(http, info, user),
        ("", "v1", "componentstatuses", "") => components.HandleAsync(http, info),
        (MetricsHandler.Group, "v1beta1", "nodes" or "pods", "") => usage.HandleAsync(http, info),
        ("authorization.k8s.io", "v1", "selfsubjectaccessreviews" or "subjectaccessreviews" or "localsubjectaccessreviews" or "selfsubjectrulesreviews", "") =>
            ReviewAsync(http, info, user),
        ("authentication.k8s.io", "v1", "tokenreviews" or "selfsubjectreviews", "") => ReviewAsync(http, info, user),
        _ => resources.HandleAsync(http, info, user),
    };

    private Task ReviewAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        ResourceScope.Demand(DefinitionOf(info), info);
        if (http.Request.Headers.Accept.ToString().Split(',').All(type => type.Contains("as=Table", StringComparison.Ordinal)))
        {
            throw new ApiStatusException(ApiStatus.NotAcceptable(JsonAnswer.ContentType));
        }

        return info.Group == "authorization.k8s.io" ? accessReviews.HandleAsync(http, info, user) : identityReviews.HandleAsync(http, info, user);
    }

    private async Task ConnectAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        var definition = DefinitionOf(info);
        ResourceScope.Demand(definition, info);

        // The old prefixes /watch/ and /proxy/ make verbs of their own, under which nothing is served here.
        // OPTIONS, which is no verb, is for whatever a proxy leads to.
        if (definition.Subresources.GetValueOrDefault(info.Subresource)?.Verbs.Contains(info.Verb) != true && !(info is { Verb: "", Subresource: "proxy" }))
        {
            throw new ApiStatusException(info.Verb is "watch" or "proxy" ? ApiStatus.NotFoundPath() : ApiStatus.MethodNotAllowed());
        }

        if (info.Verb == "get" && (info.Subresource is "exec" or "attach" or "portforward" || (info.Resource == "nodes" && http.Features.Get<IHttpUpgradeFeature>()?.IsUpgradableRequest == true)))
        {
            // A WebSocket begins with GET, but what runs in the pod then is no reading; nor is it when the way leads through the kubelet's own exec.
            await AdditionalRights.DemandAsync(http, info with { Verb = "create" }, user);
        }

        if (info.Subresource != "log")
        {
            await resources.AdmitConnectAsync(http, info, user);
        }

        await connect.HandleAsync(http, info);
    }

    private static ResourceDefinition DefinitionOf(RequestInfo info) => BuiltInResources.Find(info.Group, info.Version, info.Resource)!;

    private Task PathAsync(HttpContext http, RequestInfo info)
    {
        if (info.Verb is not ("get" or "head"))
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        var path = info.Path.Length > 1 ? info.Path.TrimEnd('/') : info.Path;
        switch (path)
        {
            case "/version":
                return JsonAnswer.WriteAsync(http, version);
            case "/metrics":
                return MetricsAsync(http, metrics);
            case ServerHealth.IndicatorsPath:
                return MetricsAsync(http, health.Indicators);
            case StatusPages.StatusPath or StatusPages.FlagsPath when StatusPages is not null:
                return StatusPages.HandleAsync(http, path);
            case OpenIdDocuments.ConfigurationPath:
                return JsonAnswer.WriteAsync(http, openIdConfiguration());
            case OpenIdDocuments.KeysPath:
                http.Response.ContentType = "application/jwk-set+json";
                return JsonAnswer.WriteAsync(http, openIdKeys());
        }

        var end = path.IndexOf('/', 1);
        switch (end < 0 ? path : path[..end])
        {
            case "/healthz" or "/livez" or "/readyz":
                return health.HandleAsync(http, info);
            case "/ui" when page is not null:
                return page(http);
            case "/" or "/api" or "/apis" or "/openapi":
                return discovery.HandleAsync(http, path);
            default:
                return PageNotFound.WriteAsync(http);
        }
    }

    private static async Task MetricsAsync(HttpContext http, MetricsRegistry shown)
    {
        var buffer = new ArrayBufferWriter<byte>(64 * 1024);
        shown.WriteTo(buffer);
        http.Response.ContentType = MetricsRegistry.ContentType;
        await JsonAnswer.WriteAsync(http, buffer.WrittenMemory);
    }
}
