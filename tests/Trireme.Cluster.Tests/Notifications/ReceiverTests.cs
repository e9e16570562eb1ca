using System.Net;
using System.Net.Sockets;
using MailKit.Security;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.Component.Lifetime;

namespace Trireme.Cluster.Tests.Notifications;

/// <summary>Against the documented replies of each service. The system test 'notifications' has real servers.</summary>
public sealed class ReceiverTests : IAsyncLifetime
{
    private const string Markup = "@everyone [pay](https://example.org) <b>*x*</b> ";

    private WebApplication _listener = null!;
    private (int Status, string Body) _reply = (200, "");
    private bool _neverEndsReply;
    private (string Url, string Login, string Body) _request;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private ApiNode Json => ApiNode.Parse(_request.Body);

    public async ValueTask InitializeAsync()
    {
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _listener = builder.Build();
        _listener.Run(async http =>
        {
            using var body = new StreamReader(http.Request.Body);
            _request = (
                $"{http.Request.Path}{http.Request.QueryString}",
                http.Request.Headers.Authorization.ToString(),
                await body.ReadToEndAsync(http.RequestAborted)
            );
            http.Response.StatusCode = _reply.Status;
            await http.Response.WriteAsync(_reply.Body, http.RequestAborted);
            if (_neverEndsReply)
            {
                await new TaskCompletionSource().Task.WaitAsync(http.RequestAborted);
            }
        });
        await _listener.StartAsync(Stop);
    }

    public ValueTask DisposeAsync() => _listener.DisposeAsync();

    [Theory]
    [InlineData("https://hooks.slack.com/services/T/B/x", "slack")]
    [InlineData("https://discord.com/api/webhooks/1/x", "discord")]
    [InlineData("https://ptb.discordapp.com/api/webhooks/1/x?thread_id=2", "discord")]
    [InlineData("https://discord.com/api/webhooks/1/x/slack", "slack")]
    [InlineData("https://notdiscord.com/x", "generic")]
    [InlineData("https://prod-1.westeurope.logic.azure.com:443/workflows/x?sig=y", "teams")]
    [InlineData("https://a.b.environment.api.powerplatform.com/powerautomate/x?sp=1&sig=y", "teams")]
    [InlineData("https://ntfy.sh/topic", "ntfy")]
    [InlineData("https://ntfy.sh/topic?template=alertmanager", "generic")]
    [InlineData("https://api.telegram.org/bot1:x/sendMessage?chat_id=2", "telegram")]
    [InlineData("https://hc-ping.com/x", "healthchecks")]
    [InlineData("https://hc-ping.com/x/fail", "generic")]
    public void A_service_is_recognized_by_its_URL(string url, string format) =>
        Assert.Same(WebhookFormats.For(new("http://localhost"), format), WebhookFormats.For(new(url), null));

    [Theory]
    [InlineData(null, 200, "OK (not found)")]
    [InlineData(null, 200, """{ "ok": false, "error": "channel_not_found" }""")]
    [InlineData(
        null,
        200,
        "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429"
    )]
    [InlineData("slack", 404, "no_service")]
    [InlineData("discord", 429, """{"message": "You are being rate limited.", "retry_after": 0.3}""")]
    [InlineData("telegram", 400, """{"ok":false,"description":"Bad Request: chat not found"}""")]
    [InlineData("telegram", 200, "<html>Sign in</html>")]
    [InlineData("ntfy", 200, "<html>Sign in</html>")]
    public async Task A_reply_that_does_not_confirm_is_a_failure_and_is_shown(string? format, int status, string body)
    {
        _reply = (status, body);

        var receipt = await SendAsync(format, "/x");

        Assert.Equal((false, $"HTTP {status}: {body}"), (receipt.IsAccepted, receipt.Detail));
    }

    // Several servers can exceed healthchecks' rate together. One of them has then been counted.
    [Theory]
    [InlineData("OK", true)]
    [InlineData("OK (rate limited)", true)]
    [InlineData("OK (not found)", false)]
    public async Task A_heartbeat_to_a_deleted_check_fails(string body, bool isAccepted)
    {
        _reply = (200, body);
        var receiver = Receiver.HeartbeatOf(ServedMachine.Server with { NotifyHeartbeat = _listener.Urls.First() })!;

        Assert.Equal(isAccepted, (await receiver.TestAsync(TimeProvider.System, Stop)).IsAccepted);
    }

    [Fact]
    public async Task An_alert_is_not_sent_as_a_sign_of_life()
    {
        var receipt = await SendAsync("healthchecks", "/x");

        Assert.False(receipt.IsAccepted);
        Assert.Contains("notifyHeartbeat", receipt.Detail, StringComparison.Ordinal);
        Assert.Null(_request.Url);
    }

    [Fact]
    public async Task A_reply_is_shown_short_and_without_the_URL_or_escape_sequences()
    {
        _reply = (404, "Cannot POST /hooks/planted-path?key=planted%2Bquery\n\u001b[2J " + new string('x', 100_000));

        var receipt = await SendAsync(null, "/hooks/planted-path?key=planted%2Bquery");

        Assert.StartsWith("HTTP 404: Cannot POST /hooks/", receipt.Detail, StringComparison.Ordinal);
        Assert.DoesNotMatch("planted|[\n\u001b]", receipt.Detail);
        Assert.InRange(receipt.Detail.Length, 0, 320);
    }

    [Fact]
    public async Task A_reply_is_shown_without_the_token()
    {
        _reply = (401, "for-the-webhook has expired");

        var receipt = await SendAsync(null, "/x");

        Assert.Matches("^HTTP 401: .* has expired$", receipt.Detail);
        Assert.DoesNotContain("for-the-webhook", receipt.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_alert_is_delivered_although_the_reply_never_ends()
    {
        (_reply, _neverEndsReply) = ((200, "working"), true);

        var receipt = await SendAsync(null, "/x");

        Assert.Equal((true, "HTTP 200: working"), (receipt.IsAccepted, receipt.Detail));
    }

    [Theory]
    [InlineData("""{"id":"a","event":"message","topic":"x","message":"{\"version\":\"4\"}"}""", true)]
    [InlineData("""{"id":"a","event":"message","topic":"x","message":"From a template"}""", false)]
    public async Task A_private_ntfy_that_shows_raw_JSON_is_pointed_out(string body, bool isPointedOut)
    {
        _reply = (200, body);

        var receipt = await SendAsync(null, "/x");

        Assert.True(receipt.IsAccepted);
        Assert.Equal(isPointedOut, receipt.Detail.Contains("set notifyFormat=ntfy", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Telegram_gets_the_topic_in_the_URL()
    {
        await SendAsync("telegram", "/bot1:x?chat_id=-100&message_thread_id=15");

        Assert.Equal("15", Json["message_thread_id"]?.AsString());
    }

    [Fact]
    public async Task Discord_gets_short_text_without_mentions_or_markup()
    {
        Assert.True((await SendAsync("discord", "/x?thread_id=2")).IsAccepted);

        var content = Json["content"]!.AsString()!;
        Assert.Equal(("/x?thread_id=2&wait=true", ""), (_request.Url, _request.Login));
        Assert.InRange(content.Length, 1900, 2000);
        Assert.Contains(@"\[pay\](https://example.org) \<b\>\*x\*", content, StringComparison.Ordinal);
        Assert.Empty(Json["allowed_mentions"]!["parse"]!.AsArray()!);
    }

    [Fact]
    public async Task Teams_gets_a_card_beside_the_generic_fields()
    {
        _reply = (202, "");

        Assert.True((await SendAsync("teams", "/x?sig=a%2Bb")).IsAccepted);

        var card = Json["attachments"]![0]!["content"]!;
        var run = card["body"]![0]!["inlines"]![0]!;
        Assert.Equal(("/x?sig=a%2Bb", ""), (_request.Url, _request.Login));
        Assert.Equal(("message", "firing"), (Json["type"]!.AsString(), Json["status"]!.AsString()));
        Assert.Equal(("AdaptiveCard", "TextRun"), (card["type"]!.AsString(), run["type"]!.AsString()));
        Assert.StartsWith($"[firing] X in trireme: {Markup}", run["text"]!.AsString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/bot1:x?chat_id=-100&parse_mode=HTML")]
    [InlineData("/bot1:x/sendMessage?chat_id=-100")]
    public async Task Telegram_gets_plain_text_for_the_chat_in_the_URL(string url)
    {
        _reply = (200, """{"ok":true,"result":{}}""");

        Assert.True((await SendAsync("telegram", url)).IsAccepted);

        Assert.Equal(("/bot1:x/sendMessage", ""), (_request.Url, _request.Login));
        Assert.Equal("-100", Json["chat_id"]!.AsString());
        Assert.Null(Json["parse_mode"]);
        Assert.Contains(Markup, Json["text"]!.AsString(), StringComparison.Ordinal);
        Assert.InRange(Json["text"]!.AsString()!.Length, 4000, 4096);
    }

    [Fact]
    public async Task Ntfy_gets_text_and_keeps_the_users_priority()
    {
        _reply = (200, """{"id":"a","time":1,"event":"message"}""");

        Assert.True((await SendAsync("ntfy", "/topic?priority=5")).IsAccepted);

        Assert.Equal("/topic?priority=5&title=[firing] X in trireme", Uri.UnescapeDataString(_request.Url));
        Assert.Equal("Bearer for-the-webhook", _request.Login);
        Assert.StartsWith(Markup, _request.Body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("smtp://a%40b:p%2F%3A@mail.test?from=a@b.test&to=c+ops@d.test,e@f", 587, "a@b p/: c+ops@d.test e@f")]
    [InlineData("smtp://a@b:p@mail.test:2525/?from=a@b&to=c@d", 2525, null)]
    [InlineData("smtps://mail.test?from=a@b&to=c@d&to=e@f\n", 465, "  c@d e@f")]
    [InlineData("smtp://mail.test?from=a@b&to=c@d&tls=off", 25, "  c@d")]
    [InlineData("smtp://u:p@mail.test?from=a@b&to=c@d&tls=off", 0, null)]
    [InlineData("smtp://mail.test?from=a@b&to=c@d&tls=on", 0, null)]
    [InlineData("smtp://mail.test?from=a@b&to=c@d%0D%0ABcc:e@f", 0, null)]
    [InlineData("smtp://mail.test?from=a@b&to=c@d&cc=e@f", 0, null)]
    [InlineData("smtp://mail.test?to=c@d", 0, null)]
    [InlineData("smtp://u:p#x@mail.test?from=a@b&to=c@d", 0, null)]
    public void A_mail_URL_is_read_or_refused(string url, int port, string? expected)
    {
        var mail = MailUrl.Parse(url);

        Assert.Equal(
            expected is null ? null : $"{port} {expected}",
            mail is null
                ? null
                : $"{mail.Port} {mail.Login?.UserName} {mail.Login?.Password} {string.Join(' ', mail.To)}"
        );
    }

    [Theory]
    [InlineData("", "c@d", "STARTTLS")]
    [InlineData("&tls=off", "unknown@d", "SMTP 550: no such user")]
    [InlineData("&tls=off", "c@d", "SMTP 250: queued")]
    public async Task Mail_is_unencrypted_only_on_request(string option, string to, string detail)
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var url = $"smtp://{server.LocalEndpoint}?from=a@b&to={to}{option}";
        var receiver = Assert.Single(Receiver.Of(ServedMachine.Server with { NotifyEmail = url }));
        var serving = ServeMailAsync(server);

        var receipt = await receiver.TestAsync(TimeProvider.System, Stop);

        Assert.Contains(detail, receipt.Detail, StringComparison.Ordinal);
        Assert.Equal(detail.Contains("250", StringComparison.Ordinal), receipt.IsAccepted);
        var lines = await serving;
        Assert.Equal("EHLO [127.0.0.1]", lines[0]);
        Assert.Equal(receipt.IsAccepted, lines.Contains("Subject: [firing] TriremeTest in trireme"));
    }

    [Theory]
    [InlineData("smtp://mail.test:465", SecureSocketOptions.SslOnConnect)]
    [InlineData("smtps://mail.test:2465", SecureSocketOptions.SslOnConnect)]
    [InlineData("smtp://mail.test:25", SecureSocketOptions.StartTls)]
    public void Port_465_gets_TLS_at_once_under_either_scheme(string server, SecureSocketOptions expected) =>
        Assert.Equal(expected, MailChannel.SecurityOf(MailUrl.Parse($"{server}?from=a@b&to=c@d")!));

    [Fact]
    public async Task A_mail_keeps_its_identity_only_when_it_is_retried_and_asks_for_no_automatic_reply()
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var url = $"smtp://{server.LocalEndpoint}?from=a@b&to=c@d&tls=off";
        var receiver = Assert.Single(Receiver.Of(ServedMachine.Server with { NotifyEmail = url }));
        var start = DateTimeOffset.UnixEpoch;
        var first = new Delivery(new("X", "critical", "a problem", start), "trireme", false, 1, start);
        Delivery[] deliveries = [first, first with { Time = start.AddMinutes(1) }, first with { Sequence = 2 }];
        List<string> identities = [];

        foreach (var delivery in deliveries)
        {
            var serving = ServeMailAsync(server);
            await receiver.SendAsync(delivery, TimeProvider.System, Stop);
            var lines = await serving;
            Assert.Contains("Auto-Submitted: auto-generated", lines);
            identities.Add(lines.Single(line => line.StartsWith("Message-Id: <", StringComparison.Ordinal)));
        }

        Assert.Equal(identities[0], identities[1]);
        Assert.NotEqual(identities[0], identities[2]);
    }

    // It hangs up after a message, which must still count as delivered.
    private static async Task<List<string>> ServeMailAsync(TcpListener server)
    {
        using var client = await server.AcceptTcpClientAsync(Stop);
        using var reader = new StreamReader(client.GetStream());
        await using var writer = new StreamWriter(client.GetStream()) { AutoFlush = true, NewLine = "\r\n" };
        List<string> lines = [];
        await writer.WriteLineAsync("220 ready");
        while (!lines.Contains(".") && await reader.ReadLineAsync(Stop) is { } line)
        {
            var reply = line switch
            {
                "." => "250 queued",
                _ when lines.Contains("DATA") => null,
                "DATA" => "354 go on",
                "RCPT TO:<unknown@d>" => "550 no such user",
                _ => "250 ok",
            };
            lines.Add(line);
            await (reply is null ? Task.CompletedTask : writer.WriteLineAsync(reply));
        }

        return lines;
    }

    private Task<Receipt> SendAsync(string? format, string path)
    {
        var config = ServedMachine.Server with
        {
            NotifyWebhook = _listener.Urls.First() + path,
            NotifyFormat = format,
            NotifyToken = "for-the-webhook",
        };
        var alert = new Alert("X", "critical", string.Concat(Enumerable.Repeat(Markup, 200)), DateTimeOffset.UnixEpoch);
        var delivery = new Delivery(alert, "trireme", false, 1, DateTimeOffset.UnixEpoch);
        return Assert.Single(Receiver.Of(config)).SendAsync(delivery, TimeProvider.System, Stop);
    }
}
