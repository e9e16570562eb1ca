using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Notifications;

/// <summary>Request bodies: Alertmanager's API v2, and its webhook format, which many services already read.</summary>
internal static class AlertPayload
{
    public const string TestName = "TriremeTest";

    // Alertmanager's default would report an alert as resolved five minutes after the last server has died.
    private static readonly TimeSpan s_lifetime = TimeSpan.FromDays(1);
    private static readonly TimeSpan s_testLifetime = TimeSpan.FromMinutes(5);

    public static string ForAlertmanager(Delivery item) =>
        $"[{Describe(item, item.Time + (item.Alert.Name == TestName ? s_testLifetime : s_lifetime))}]";

    public static ApiObject ForWebhook(Delivery item)
    {
        var key = $"{item.Cluster}/{item.Alert.Key}";
        var alert = Describe(item, DateTimeOffset.MinValue);
        alert.Set("status", Status(item.IsResolved));
        alert.Set("fingerprint", Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)))[..16]);
        return new ApiObject
        {
            { "version", "4" },
            { "groupKey", key },
            { "receiver", "trireme" },
            { "status", Status(item.IsResolved) },
            { "groupLabels", Labels(item) },
            { "commonLabels", Labels(item) },
            { "commonAnnotations", Annotations(item) },
            { "alerts", new ApiArray([alert]) },
            { "text", Text(item) },
        };
    }

    public static string Title(Delivery item) => $"[{Status(item.IsResolved)}] {item.Alert.Name} in {item.Cluster}";

    public static string? Detail(Delivery item) => item.IsResolved ? item.Alert.Subject : item.Alert.Description;

    public static string PlainText(Delivery item) => Title(item) + (Detail(item) is { } detail ? $": {detail}" : "");

    private static string Status(bool isResolved) => isResolved ? "resolved" : "firing";

    // Slack and Mattermost show this field.
    private static string Text(Delivery item) => EscapeForChat(PlainText(item));

    // Both read angle brackets as links and mentions. A zero-width space breaks Mattermost's @name and [link](url).
    private static string EscapeForChat(string text) =>
        text.Replace("&", "&amp;", StringComparison.Ordinal)
            .Replace("<", "&lt;", StringComparison.Ordinal)
            .Replace("@", "@\u200B", StringComparison.Ordinal)
            .Replace("](", "]\u200B(", StringComparison.Ordinal);

    private static ApiObject Labels(Delivery item)
    {
        var labels = new ApiObject
        {
            { "alertname", item.Alert.Name },
            { "cluster", item.Cluster },
            { "severity", item.Alert.Severity },
        };
        if (item.Alert.Subject is { } subject)
        {
            labels.Set("subject", subject);
        }

        return labels;
    }

    private static ApiObject Annotations(Delivery item) => new() { { "description", item.Alert.Description } };

    private static ApiObject Describe(Delivery item, DateTimeOffset expires)
    {
        // The start may come from another server's clock, and Alertmanager rejects an end before it.
        var start = item.Alert.Since < item.Time ? item.Alert.Since : item.Time;
        return new()
        {
            { "labels", Labels(item) },
            { "annotations", Annotations(item) },
            { "startsAt", $"{start.UtcDateTime:s}Z" },
            { "endsAt", $"{(item.IsResolved ? item.Time : expires).UtcDateTime:s}Z" },
        };
    }
}
