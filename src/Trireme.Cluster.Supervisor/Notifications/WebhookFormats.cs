using System.Net.Http.Headers;
using System.Web;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>What one kind of HTTP service expects, and how it confirms.</summary>
/// <param name="CreateRequest">Makes the request for the user's URL.</param>
internal sealed record WebhookFormat(Func<UriBuilder, Delivery, HttpRequestMessage> CreateRequest)
{
    /// <summary>Judges the start of a reply with a successful status.</summary>
    public Func<string, bool> Confirms { get; init; } = reply => !WebhookFormats.Denies(reply);

    /// <summary>What the user should change, judging by a reply; null if nothing.</summary>
    public Func<string, string?> Advise { get; init; } = _ => null;

    /// <summary>False where the URL is the credential. The token is meant for another party then.</summary>
    public bool TakesToken { get; init; } = true;

    /// <summary>Why nobody would learn of an alert that is sent there.</summary>
    public string? Objection { get; init; }
}

/// <summary>The services that Trireme knows. docs/guides/notifications.md lists them.</summary>
internal static class WebhookFormats
{
    private const string AlertsPath = "/api/v2/alerts";
    private const string DiscordMarkup = @"\*_~`|<>[]#";
    private const int MaxDiscordLength = 2000;
    private const int DiscordSuppressEmbeds = 4;
    private const int MaxTelegramLength = 4096;

    // ntfy turns more than 4,096 bytes into an attachment, and a UTF-16 character can take three.
    private const int MaxNtfyLength = 1300;

    private static readonly WebhookFormat s_generic = new(
        (url, item) => Post(url, AlertPayload.ForWebhook(item).ToString())
    )
    {
        Advise = reply => IsJsonAtNtfy(reply) ? "ntfy shows this as raw JSON: set notifyFormat=ntfy" : null,
    };
    private static readonly WebhookFormat s_slack = s_generic with { TakesToken = false };
    private static readonly WebhookFormat s_discord = new(ForDiscord) { TakesToken = false };

    // Teams refuses a request that has both a signature in its URL and a token.
    private static readonly WebhookFormat s_teams = new(ForTeams) { TakesToken = false };

    private static readonly WebhookFormat s_ntfy = new(ForNtfy)
    {
        Confirms = reply => HasField(reply, "\"event\":\"message\""),
    };

    private static readonly WebhookFormat s_telegram = new(ForTelegram)
    {
        TakesToken = false,
        Confirms = reply => HasField(reply, "\"ok\":true"),
    };

    private static readonly WebhookFormat s_healthchecks = s_generic with
    {
        Objection = "healthchecks takes every request as a sign that all is well: set this URL as notifyHeartbeat",
    };

    public static WebhookFormat AlertmanagerApi { get; } =
        new((url, item) => Post(EndingIn(url, AlertsPath), AlertPayload.ForAlertmanager(item)));

    public static WebhookFormat Heartbeat { get; } = new((url, _) => new(HttpMethod.Get, url.Uri));

    /// <summary>The format that the user has chosen, or else the one of the URL's host.</summary>
    public static WebhookFormat For(Uri url, string? chosen) =>
        (chosen is null or "auto" ? NameFor(url) : chosen) switch
        {
            "slack" => s_slack,
            "discord" => s_discord,
            "teams" => s_teams,
            "ntfy" => s_ntfy,
            "telegram" => s_telegram,
            "healthchecks" => s_healthchecks,
            _ => s_generic,
        };

    /// <summary>Recognizes how Slack, Telegram, Teams' connectors and healthchecks fail with status 200.</summary>
    public static bool Denies(string reply) =>
        WithoutSpace(reply).StartsWith("{\"ok\":false", StringComparison.Ordinal)
        || reply.StartsWith("Webhook message delivery failed", StringComparison.Ordinal)
        || reply == "OK (not found)";

    // ntfy repeats the message that it has published. With a template, that is text.
    private static bool IsJsonAtNtfy(string reply) =>
        HasField(reply, "\"event\":\"message\"") && HasField(reply, "\"message\":\"{\\\"");

    // A URL that asks its service to convert Alertmanager's or Slack's format keeps getting that.
    private static string? NameFor(Uri url)
    {
        var query = HttpUtility.ParseQueryString(url.Query);
        var hasTemplate = (query["template"] ?? query["tpl"]) is not null;
        var isSigned = query["sig"] is not null;
        return url.Host switch
        {
            "hooks.slack.com" => "slack",
            _ when IsUnder("discord.com") || IsUnder("discordapp.com") => EndsIn("/slack") ? "slack" : "discord",
            _ when isSigned && (IsUnder("logic.azure.com") || IsUnder("api.powerplatform.com")) => "teams",
            "ntfy.sh" when !hasTemplate => "ntfy",
            "api.telegram.org" => "telegram",
            "hc-ping.com" when !EndsIn("/fail") => "healthchecks",
            _ => null,
        };

        bool IsUnder(string domain) => $".{url.Host}".EndsWith($".{domain}", StringComparison.Ordinal);
        bool EndsIn(string path) => url.AbsolutePath.TrimEnd('/').EndsWith(path, StringComparison.Ordinal);
    }

    private static HttpRequestMessage ForDiscord(UriBuilder url, Delivery item)
    {
        var text = string.Concat(
            AlertPayload
                .PlainText(item)
                .Select(c => DiscordMarkup.Contains(c, StringComparison.Ordinal) ? $"\\{c}" : $"{c}")
        );
        var body = new ApiObject
        {
            { "content", SecretPatterns.Truncate(text, MaxDiscordLength) },
            {
                "allowed_mentions",
                new ApiObject { { "parse", new ApiArray() } }
            },
            { "flags", DiscordSuppressEmbeds },
        };

        // Without "wait", Discord reports success for a message that it then drops.
        return Post(WithDefaults(url, ("wait", "true")), body.ToString());
    }

    // Other workflows have the same hosts, and still get the generic fields. A TextRun is never read as Markdown.
    private static HttpRequestMessage ForTeams(UriBuilder url, Delivery item)
    {
        var run = new ApiObject { { "type", "TextRun" }, { "text", AlertPayload.PlainText(item) } };
        var block = new ApiObject { { "type", "RichTextBlock" }, { "inlines", new ApiArray([run]) } };
        var card = new ApiObject
        {
            { "type", "AdaptiveCard" },
            { "version", "1.2" },
            { "body", new ApiArray([block]) },
        };
        var attachment = new ApiObject
        {
            { "contentType", "application/vnd.microsoft.card.adaptive" },
            { "content", card },
        };
        var body = AlertPayload.ForWebhook(item);
        body.Set("type", "message");
        body.Set("attachments", new ApiArray([attachment]));
        return Post(url, body.ToString());
    }

    private static HttpRequestMessage ForNtfy(UriBuilder url, Delivery item)
    {
        var isUrgent = item is { IsResolved: false, Alert.Severity: AlertRules.Critical };
        var target = WithDefaults(url, ("title", AlertPayload.Title(item)), ("priority", isUrgent ? "4" : "3"));
        var text = SecretPatterns.Truncate(AlertPayload.Detail(item) ?? AlertPayload.Title(item), MaxNtfyLength);
        return new(HttpMethod.Post, target.Uri) { Content = new StringContent(text) };
    }

    private static HttpRequestMessage ForTelegram(UriBuilder url, Delivery item)
    {
        var query = HttpUtility.ParseQueryString(url.Query);
        var body = new ApiObject();

        // With a parse mode, a bracket in a pod's message would make Telegram refuse the alert.
        foreach (var key in query.AllKeys.OfType<string>().Where(key => key != "parse_mode"))
        {
            body.Set(key, query[key]);
        }

        body.Set("text", SecretPatterns.Truncate(AlertPayload.PlainText(item), MaxTelegramLength));
        body.Set("link_preview_options", new ApiObject { { "is_disabled", true } });
        url.Query = "";
        return Post(EndingIn(url, "/sendMessage"), body.ToString());
    }

    private static HttpRequestMessage Post(UriBuilder url, string json) =>
        new(HttpMethod.Post, url.Uri)
        {
            Content = new StringContent(json, new MediaTypeHeaderValue("application/json")),
        };

    private static UriBuilder EndingIn(UriBuilder url, string path)
    {
        if (!url.Path.EndsWith(path, StringComparison.OrdinalIgnoreCase))
        {
            url.Path = url.Path.TrimEnd('/') + path;
        }

        return url;
    }

    private static UriBuilder WithDefaults(UriBuilder url, params (string Name, string Value)[] parameters)
    {
        var given = HttpUtility.ParseQueryString(url.Query);
        var added = parameters
            .Where(parameter => given[parameter.Name] is null)
            .Select(parameter => $"{parameter.Name}={Uri.EscapeDataString(parameter.Value)}");
        url.Query = string.Join('&', added.Prepend(url.Query.TrimStart('?')).Where(part => part.Length > 0));
        return url;
    }

    // Only the start of a reply is read, so it is no whole JSON document.
    private static bool HasField(string reply, string field) =>
        WithoutSpace(reply).Contains(field, StringComparison.Ordinal);

    private static string WithoutSpace(string text) => string.Concat(text.Where(c => !char.IsWhiteSpace(c)));
}
