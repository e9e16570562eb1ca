using System.Diagnostics;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tracing;

/// <summary>Makes a span of a request that is sampled. Without a <see cref="TracingConfiguration"/> it reads and makes nothing.</summary>
/// <remarks>A client's <c>traceparent</c> counts only from <c>system:masters</c> and <c>system:monitoring</c>: others could flood the collector, or write into anybody's trace.</remarks>
internal sealed class TracingStage(SpanExporter exporter, TimeProvider time, RequestHandler next)
{
    private const int Attributes = 9;
    private const int MaxText = 256;

    public Task InvokeAsync(HttpContext http, RequestContext context)
    {
        if (exporter.Configuration is not { } configured)
        {
            return next(http, context);
        }

        var parent = default(ActivityContext);
        var isSampled = (context.User.IsIn(UserInfo.SystemMasters) || context.User.IsIn("system:monitoring")) && ActivityContext.TryParse(http.Request.Headers.TraceParent, null, out parent)
            ? parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
            : RandomNumberGenerator.GetInt32(1_000_000) < configured.RatePerMillion;
        return isSampled ? TracedAsync(http, context, parent) : next(http, context);
    }

    private async Task TracedAsync(HttpContext http, RequestContext context, ActivityContext parent)
    {
        var (started, code) = (time.GetUtcNow(), StatusCodes.Status500InternalServerError);
        try
        {
            await next(http, context);
            code = http.Response.StatusCode;
        }
        catch (ApiStatusException refused)
        {
            code = refused.Status.Code;
            throw;
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            code = http.Response.StatusCode; // a client that leaves is no fault of the server
            throw;
        }
        finally
        {
            exporter.Add(SpanOf(http, context, parent, code).Time(7, started).Time(8, time.GetUtcNow()));
        }
    }

    // The query is left out: that of exec holds a command line.
    private static OtlpMessage SpanOf(HttpContext http, RequestContext context, ActivityContext parent, int code)
    {
        const int server = 2, error = 2;
        var span = parent == default
            ? new OtlpMessage().Bytes(1, RandomNumberGenerator.GetBytes(16))
            : new OtlpMessage().Bytes(1, Convert.FromHexString(parent.TraceId.ToHexString())).Bytes(4, Convert.FromHexString(parent.SpanId.ToHexString()));
        span.Bytes(2, RandomNumberGenerator.GetBytes(8)).Text(5, Cut(NameOf(http.Request.Method, context.Info))).Number(6, server)
            .Attribute(Attributes, "http.request.method", Cut(http.Request.Method))
            .Attribute(Attributes, "url.path", Cut(context.Info.Path))
            .Attribute(Attributes, "http.response.status_code", code)
            .Attribute(Attributes, "user_agent.original", Cut(http.Request.Headers.UserAgent.ToString()))
            .Attribute(Attributes, "client.address", http.Connection.RemoteIpAddress?.ToString() ?? "")
            .Attribute(Attributes, "audit-id", context.AuditId);
        return code >= StatusCodes.Status500InternalServerError ? span.Message(15, new OtlpMessage().Number(3, error)) : span;
    }

    /// <summary>The same for all objects of a resource, so that spans can be grouped by it.</summary>
    private static string NameOf(string method, RequestInfo info) => !info.IsResourceRequest ? method : string.Concat(
        $"{method} /{(info.Group.Length == 0 ? "api" : "apis")}/{info.ApiVersion}", info.IsInNamespace ? "/namespaces/{:namespace}/" : "/", info.Resource, info.IsNamed ? "/{:name}" : "",
        info.Subresource.Length > 0 ? "/" + info.Subresource : "");

    private static string Cut(string text) => text.Length > MaxText ? text[..MaxText] : text;
}
