using System.CommandLine;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Authn;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary>The flags of <c>trireme apiserver</c> that name its own webhooks: for tokens, authorization and audit.</summary>
internal static class WebhookFlags
{
    private static readonly AuditWebhookOptions s_defaults = new("");

    private static readonly Option<string?> s_tokenFile = FilePath("--authentication-token-webhook-config-file", "Kubeconfig of the token authentication webhook");

    private static readonly Option<string> s_tokenVersion = new("--authentication-token-webhook-version")
    {
        Description = "TokenReview version to send: v1 or v1beta1",
        DefaultValueFactory = _ => "v1beta1",
    };

    private static readonly Option<TimeSpan> s_tokenTtl = ComponentFlags.Duration(
        "--authentication-token-webhook-cache-ttl", new TokenWebhookOptions("").CacheTtl, "How long to cache the token webhook's responses");

    private static readonly Option<string?> s_authorization = FilePath("--authorization-config", "AuthorizationConfiguration file, which replaces the default Node and RBAC authorizers");

    private static readonly Option<string?> s_auditFile = FilePath("--audit-webhook-config-file", "Kubeconfig of the audit webhook");

    private static readonly Option<int> s_auditBuffer = new("--audit-webhook-batch-buffer-size")
    {
        Description = "Number of audit events to buffer; further events are dropped",
        DefaultValueFactory = _ => s_defaults.BufferSize,
    };

    private static readonly Option<int> s_auditBatch = new("--audit-webhook-batch-max-size") { Description = "Maximum audit events per batch", DefaultValueFactory = _ => s_defaults.MaxBatchSize };

    private static readonly Option<TimeSpan> s_auditWait = ComponentFlags.Duration("--audit-webhook-batch-max-wait", s_defaults.MaxBatchWait, "Maximum wait before a partial batch is sent");

    private static readonly Option<TimeSpan> s_auditBackoff = ComponentFlags.Duration("--audit-webhook-initial-backoff", s_defaults.InitialBackoff, "Delay before the first retry of a failed batch");

    public static void AddTo(Command command) =>
        Array.ForEach<Option>([s_tokenFile, s_tokenVersion, s_tokenTtl, s_authorization, s_auditFile, s_auditBuffer, s_auditBatch, s_auditWait, s_auditBackoff], command.Options.Add);

    public static string? Authorization(ParseResult result) => result.GetValue(s_authorization);

    public static TokenWebhookOptions? Tokens(ParseResult result) => result.GetValue(s_tokenFile) is not { Length: > 0 } file ? null : new(file)
    {
        Version = result.GetValue(s_tokenVersion) is ("v1" or "v1beta1") and var version ? version : throw new UsageException($"{s_tokenVersion.Name} must be v1 or v1beta1"),
        CacheTtl = result.GetValue(s_tokenTtl),
    };

    public static AuditWebhookOptions? Audit(ParseResult result) => result.GetValue(s_auditFile) is not { Length: > 0 } file ? null : new(file)
    {
        BufferSize = Count(result, s_auditBuffer),
        MaxBatchSize = Count(result, s_auditBatch),
        MaxBatchWait = Pause(result, s_auditWait),
        InitialBackoff = Pause(result, s_auditBackoff),
    };

    private static int Count(ParseResult result, Option<int> flag) => result.GetValue(flag) is > 0 and var count ? count : throw new UsageException($"{flag.Name} must be a positive number");

    private static TimeSpan Pause(ParseResult result, Option<TimeSpan> flag) =>
        result.GetValue(flag) is { Ticks: > 0, TotalHours: <= 1 } pause ? pause : throw new UsageException($"{flag.Name} must be more than 0s and at most 1h");

    private static Option<string?> FilePath(string name, string description) => new(name) { Description = description + "; applied whenever it exists", HelpName = "FILE" };
}
