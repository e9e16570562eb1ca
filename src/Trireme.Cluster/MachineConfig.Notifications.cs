namespace Trireme.Cluster;

/// <content>Where servers send notifications. A null setting stands for the default.</content>
public sealed partial record MachineConfig
{
    /// <summary>URL that receives notifications. It may contain a credential.</summary>
    public string? NotifyWebhook { get; init; }

    /// <summary>The service behind <see cref="NotifyWebhook"/>, where its host does not tell.</summary>
    public string? NotifyFormat { get; init; }

    /// <summary>A <see cref="MailUrl"/>. It may contain a credential.</summary>
    public string? NotifyEmail { get; init; }

    /// <summary>Base URLs of Alertmanagers, comma-separated. They may contain credentials.</summary>
    public string? NotifyAlertmanager { get; init; }

    /// <summary>URL that servers request while they can report problems. It may contain a credential.</summary>
    public string? NotifyHeartbeat { get; init; }

    /// <summary>Bearer token for receivers whose URL has no user.</summary>
    public string? NotifyToken { get; init; }

    /// <summary>How long a server may be down before a notification is sent.</summary>
    public string? NotifyAfter { get; init; }

    /// <summary>The <c>cluster</c> label of notifications.</summary>
    public string? NotifyClusterName { get; init; }

    /// <summary><see cref="NotifyAfter"/> as a duration.</summary>
    public TimeSpan NotifyDelay => NotifyAfter is null ? DefaultNotifyDelay : DurationOf(NotifyAfter);

    public static TimeSpan DefaultNotifyDelay => TimeSpan.FromMinutes(2);

    private static Setting[] NotificationSettings() =>
        [
            new(
                "notifyWebhook",
                Scope.Cluster,
                "URL to which servers post notifications about applications, nodes, storage and the control plane",
                c => c.NotifyWebhook,
                (c, v) => c with { NotifyWebhook = v }
            )
            {
                Syntax = ReceiverUrl(),
                IsSecret = true,
                ServersOnly = true,
            },
            new(
                "notifyFormat",
                Scope.Cluster,
                "The service behind notifyWebhook; by default it is recognized by its host",
                c => c.NotifyFormat,
                (c, v) => c with { NotifyFormat = v }
            )
            {
                Syntax = SettingSyntax.OneOf("auto", "generic", "slack", "discord", "teams", "ntfy", "telegram"),
                ServersOnly = true,
            },
            new(
                "notifyEmail",
                Scope.Cluster,
                "smtp:// or smtps:// URL of a mail server, with the sender and the recipients of notifications",
                c => c.NotifyEmail,
                (c, v) => c with { NotifyEmail = v }
            )
            {
                Syntax = new(MailUrl.Form, text => MailUrl.Parse(text) is not null)
                {
                    Pattern = @"\s*[Ss][Mm][Tt][Pp][Ss]?://[^\n]+\s*",
                },
                IsSecret = true,
                ServersOnly = true,
            },
            new(
                "notifyAlertmanager",
                Scope.Cluster,
                "Base URLs of Alertmanagers that receive the same alerts, comma-separated",
                c => c.NotifyAlertmanager,
                (c, v) => c with { NotifyAlertmanager = v }
            )
            {
                Syntax = ReceiverUrl() with
                {
                    IsList = true,
                    Pattern = @"[Hh][Tt][Tt][Pp][Ss]?://[^\s,]+",
                    Accepts = urls => urls.Split(',').All(IsReceiverUrl),
                },
                IsSecret = true,
                ServersOnly = true,
            },
            new(
                "notifyHeartbeat",
                Scope.Cluster,
                "URL that servers request every minute while they can notice and report problems",
                c => c.NotifyHeartbeat,
                (c, v) => c with { NotifyHeartbeat = v }
            )
            {
                Syntax = ReceiverUrl(),
                IsSecret = true,
                ServersOnly = true,
            },
            new(
                "notifyToken",
                Scope.Cluster,
                "Bearer token for notifyWebhook and notifyAlertmanager",
                c => c.NotifyToken,
                (c, v) => c with { NotifyToken = v }
            )
            {
                Syntax = new("ASCII without spaces", IsBearerToken),
                IsSecret = true,
                ServersOnly = true,
            },
            new(
                "notifyAfter",
                Scope.Cluster,
                "How long a server may be down before a notification is sent; 2m by default",
                c => c.NotifyAfter,
                (c, v) => c with { NotifyAfter = v }
            )
            {
                Syntax = SettingSyntax.Duration,
                ServersOnly = true,
            },
            new(
                "notifyClusterName",
                Scope.Cluster,
                "The cluster label of notifications; the API endpoint or virtual IP by default",
                c => c.NotifyClusterName,
                (c, v) => c with { NotifyClusterName = v }
            )
            {
                Syntax = SettingSyntax.LabelValue with
                {
                    Expected = "a label value such as production",
                    Accepts = IsZone,
                },
                ServersOnly = true,
            },
        ];

    private static SettingSyntax ReceiverUrl() =>
        new("an http:// or https:// URL", IsReceiverUrl) { Pattern = @"\s*[Hh][Tt][Tt][Pp][Ss]?://[^\s]+\s*" };

    private static bool IsReceiverUrl(string text) =>
        !text.Trim().Any(c => char.IsControl(c) || c == ' ')
        && Uri.TryCreate(text, UriKind.Absolute, out var url)
        && url is { Scheme: "http" or "https", Port: > 0 };

    private static bool IsBearerToken(string text) => text.All(c => c is > ' ' and <= '~');
}
