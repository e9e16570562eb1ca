using System.Buffers;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Settings;

namespace Trireme.ApiServer.Audit;

/// <summary>Writes who did what, when and with which outcome, once a request has ended.</summary>
internal sealed class AuditStage(AuditLog? log, AuditWebhook? webhook, SettingsFile<AuditRules> rules, TimeProvider time, RequestHandler next)
{
    private static readonly string[] s_early = ["RequestReceived", "ResponseStarted"];

    public Task InvokeAsync(HttpContext http, RequestContext context) =>
        (log is not null || webhook is { IsConfigured: true })
        && (rules.Current?.For(context.Info, context.User) ?? new(AuditPolicy.LevelOf(context.Info, context.User), s_early)) is { Level: not AuditLevel.None } order
            ? AuditedAsync(http, context, order)
            : next(http, context);

    private async Task AuditedAsync(HttpContext http, RequestContext context, AuditOrder order)
    {
        var (received, user, code) = (time.GetUtcNow(), context.User, StatusCodes.Status500InternalServerError);
        Write("RequestReceived", null);
        if (LongRunning.Is(context.Info))
        {
            http.Response.OnStarting(() =>
            {
                Write("ResponseStarted", http.Response.StatusCode);
                return Task.CompletedTask;
            });
        }
        else if (order.Level >= AuditLevel.Request && context.Info.IsResourceRequest)
        {
            http.Features.Set(new AuditedBodies(order));
        }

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
        finally
        {
            // A watch that its client closes ends with an exception, long after it was answered with 200.
            Write("ResponseComplete", http.Response.HasStarted ? http.Response.StatusCode : code);
        }

        void Write(string stage, int? status)
        {
            if (!order.OmittedStages.Contains(stage))
            {
                var json = ToJson(http, context, user, (order.Level, stage, status), received, time.GetUtcNow());
                log?.Write(json);
                if (webhook is { IsConfigured: true })
                {
                    webhook.Write(json);
                }
            }
        }
    }

    private static byte[] ToJson(HttpContext http, RequestContext context, UserInfo user, (AuditLevel Level, string Stage, int? Code) state, DateTimeOffset received, DateTimeOffset ended)
    {
        var info = context.Info;
        var buffer = new ArrayBufferWriter<byte>(1536);
        using (var json = new Utf8JsonWriter(buffer, new() { MaxDepth = DocumentWriter.Options.MaxDepth + 1 }))
        {
            json.WriteStartObject();
            json.WriteString("kind"u8, "Event"u8);
            json.WriteString("apiVersion"u8, "audit.k8s.io/v1"u8);
            json.WriteString("level"u8, state.Level.ToString());
            json.WriteString("auditID"u8, context.AuditId);
            json.WriteString("stage"u8, state.Stage);
            json.WriteString("requestURI"u8, info.Path + http.Request.QueryString.Value);
            json.WriteString("verb"u8, info.Verb);
            WriteUser(json, "user", user);
            if (context.Impersonator is not null)
            {
                WriteUser(json, "impersonatedUser", context.User);
            }

            if (context.ImpersonationConstraint is { } constraint)
            {
                json.WriteStartObject("authenticationMetadata"u8);
                json.WriteString("impersonationConstraint"u8, constraint);
                json.WriteEndObject();
            }

            json.WriteStartArray("sourceIPs"u8);
            json.WriteStringValue(http.Connection.RemoteIpAddress?.ToString());
            json.WriteEndArray();
            json.WriteString("userAgent"u8, http.Request.Headers.UserAgent.ToString());
            if (info.IsResourceRequest)
            {
                WriteObject(json, info);
            }

            json.WriteString("requestReceivedTimestamp"u8, KubernetesTime.FormatMicro(received));
            json.WriteString("stageTimestamp"u8, KubernetesTime.FormatMicro(ended));
            if (state.Code is { } code)
            {
                WriteOutcome(json, context, code, http.Features.Get<AuditedBodies>());
            }

            json.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }

    private static void WriteOutcome(Utf8JsonWriter json, RequestContext context, int code, AuditedBodies? bodies)
    {
        foreach (var (name, value) in new ApiObject { ["responseStatus"] = new ApiObject { { "code", code } }, ["requestObject"] = bodies?.Request, ["responseObject"] = bodies?.Response })
        {
            json.WritePropertyName(name);
            value.Write(json);
        }

        json.WriteStartObject("annotations"u8);
        json.WriteString("authorization.k8s.io/decision"u8, context.IsRefused || (code == StatusCodes.Status403Forbidden && context.AuthorizationReason is null) ? "forbid" : "allow");
        json.WriteString("authorization.k8s.io/reason"u8, context.AuthorizationReason ?? "");
        foreach (var (key, value) in context.AuditAnnotations?.Where(a => !a.Key.StartsWith("authorization.k8s.io/", StringComparison.Ordinal)) ?? [])
        {
            json.WriteString(key, value);
        }

        json.WriteEndObject();
    }

    private static void WriteUser(Utf8JsonWriter json, string name, UserInfo user)
    {
        json.WriteStartObject(name);
        json.WriteString("username"u8, user.Name);
        json.WriteStartArray("groups"u8);
        foreach (var group in user.Groups)
        {
            json.WriteStringValue(group);
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }

    private static void WriteObject(Utf8JsonWriter json, RequestInfo info)
    {
        json.WriteStartObject("objectRef"u8);
        foreach (var (name, value) in (ReadOnlySpan<(string, string)>)
            [("resource", info.Resource), ("namespace", info.Namespace), ("name", info.Name), ("apiGroup", info.Group), ("apiVersion", info.Version), ("subresource", info.Subresource)])
        {
            if (value.Length > 0)
            {
                json.WriteString(name, value);
            }
        }

        json.WriteEndObject();
    }
}
