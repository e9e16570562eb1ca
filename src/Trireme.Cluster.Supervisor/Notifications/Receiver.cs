using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Diagnostics;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>A webhook, a mailbox, an Alertmanager or a heartbeat service.</summary>
public sealed class Receiver
{
    private readonly IChannel _channel;
    private readonly MachineConfig _config;

    private Receiver(string name, Uri url, IChannel channel, MachineConfig config)
    {
        (Name, _channel, _config) = (name, channel, config);
        Id = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name + url.AbsolutePath)))[..8];
    }

    /// <summary>Its kind, and its host or address. The rest of the URL may be a credential.</summary>
    public string Name { get; }

    internal string Id { get; }

    internal TimeSpan RepeatInterval { get; private init; } = TimeSpan.FromDays(1);

    /// <summary>The <c>cluster</c> label, which is the same on all servers.</summary>
    internal string Cluster =>
        _config.NotifyClusterName ?? _config.ControlPlaneEndpoint ?? _config.VirtualIP?.ToString() ?? "trireme";

    /// <summary>The heartbeat service, if any. It is another party, so it does not get the receivers' token.</summary>
    public static Receiver? HeartbeatOf(MachineConfig config) =>
        config.NotifyHeartbeat is { } url
            ? OverHttp("heartbeat", new(url), WebhookFormats.Heartbeat, config with { NotifyToken = null })
            : null;

    public static IReadOnlyList<Receiver> Of(MachineConfig config) =>
        [.. WebhooksOf(config).Concat(MailboxesOf(config)).Concat(AlertmanagersOf(config)).DistinctBy(r => r.Id)];

    /// <summary>Sends a test alert, or a heartbeat.</summary>
    public Task<Receipt> TestAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var alert = new Alert(AlertPayload.TestName, "info", $"Test notification from {_config.Name}.", now);
        return SendAsync(new Delivery(alert, Cluster, false, 0, now), time, cancellationToken);
    }

    /// <summary>Makes one attempt.</summary>
    internal async Task<Receipt> SendAsync(Delivery delivery, TimeProvider time, CancellationToken cancellationToken)
    {
        try
        {
            return await Deadline.RunAsync(
                _channel.Timeout,
                time,
                stop => _channel.SendAsync(delivery, stop),
                cancellationToken
            );
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return Receipt.Refused(error.GetBaseException().Message);
        }
    }

    private static Receiver OverHttp(string kind, Uri url, WebhookFormat format, MachineConfig config) =>
        new($"{kind} {url.Authority}", url, new HttpChannel(url, format, config), config)
        {
            // Alertmanager forgets alerts when it restarts, and expects them to be repeated.
            RepeatInterval = format == WebhookFormats.AlertmanagerApi ? TimeSpan.FromMinutes(1) : TimeSpan.FromDays(1),
        };

    private static IEnumerable<Receiver> WebhooksOf(MachineConfig config) =>
        config.NotifyWebhook is { } url
            ? [OverHttp("webhook", new(url), WebhookFormats.For(new(url), config.NotifyFormat), config)]
            : [];

    private static IEnumerable<Receiver> AlertmanagersOf(MachineConfig config) =>
        (config.NotifyAlertmanager?.Split(',') ?? []).Select(url =>
            OverHttp("Alertmanager", new(url), WebhookFormats.AlertmanagerApi, config)
        );

    // Each address is a receiver, so that a mistyped one neither blocks nor repeats the mail to the others.
    private static IEnumerable<Receiver> MailboxesOf(MachineConfig config) =>
        config.NotifyEmail is { } text && MailUrl.Parse(text) is { } mail
            ? mail.To.Select(to => new Receiver(
                $"mailbox {to}",
                mail.Server,
                new MailChannel(mail, to, config.AdvertiseAddress),
                config
            ))
            : [];
}
