using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Diagnostics;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>A webhook, an Alertmanager or a heartbeat service.</summary>
public sealed class Receiver
{
    private const string AlertsPath = "/api/v2/alerts";
    private const string Alertmanager = "Alertmanager";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    private readonly Uri _url;
    private readonly string _kind;
    private readonly MachineConfig _config;

    private Receiver(string url, string kind, MachineConfig config) =>
        (_url, _kind, _config) = (new Uri(url), kind, config);

    /// <summary>Its kind and host. The rest of the URL may be a credential.</summary>
    public string Name => $"{_kind} {_url.Authority}";

    internal string Id =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Name + _url.AbsolutePath)))[..8];

    /// <summary>Alertmanager forgets alerts when it restarts, and expects them to be repeated.</summary>
    internal TimeSpan RepeatInterval => IsAlertmanager ? TimeSpan.FromMinutes(1) : TimeSpan.FromDays(1);

    /// <summary>The <c>cluster</c> label, which is the same on all servers.</summary>
    internal string Cluster =>
        _config.NotifyClusterName ?? _config.ControlPlaneEndpoint ?? _config.VirtualIP?.ToString() ?? "trireme";

    private bool IsAlertmanager => _kind == Alertmanager;

    /// <summary>The heartbeat service, if any. It is another party, so it does not get the receivers' token.</summary>
    public static Receiver? HeartbeatOf(MachineConfig config) =>
        config.NotifyHeartbeat is { } url ? new(url, "heartbeat", config with { NotifyToken = null }) : null;

    public static IReadOnlyList<Receiver> Of(MachineConfig config)
    {
        Receiver[] webhook = config.NotifyWebhook is { } hook ? [new(hook, "webhook", config)] : [];
        var alertmanagers = (config.NotifyAlertmanager?.Split(',') ?? []).Select(url => new Receiver(
            url,
            Alertmanager,
            config
        ));
        return [.. webhook.Concat(alertmanagers).DistinctBy(receiver => receiver.Id)];
    }

    /// <summary>Sends a test alert, and returns why that failed, or null.</summary>
    public Task<string?> TestAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var alert = new Alert(AlertPayload.TestName, "info", $"Test notification from {_config.Name}.", now);
        return SendAsync(new Delivery(alert, Cluster, false, 0, now), time, cancellationToken);
    }

    /// <summary>Sends a heartbeat, and returns why that failed, or null.</summary>
    public Task<string?> PingAsync(TimeProvider time, CancellationToken cancellationToken) =>
        RequestAsync(null, time, cancellationToken);

    /// <summary>Makes one attempt, and returns why it failed, or null.</summary>
    internal Task<string?> SendAsync(Delivery delivery, TimeProvider time, CancellationToken cancellationToken)
    {
        var body = IsAlertmanager ? AlertPayload.ForAlertmanager(delivery) : AlertPayload.ForWebhook(delivery);
        return RequestAsync(body, time, cancellationToken);
    }

    private async Task<string?> RequestAsync(string? body, TimeProvider time, CancellationToken cancellationToken)
    {
        var url = new UriBuilder(_url) { UserName = "", Password = "" };
        if (IsAlertmanager && !url.Path.EndsWith(AlertsPath, StringComparison.Ordinal))
        {
            url.Path = url.Path.TrimEnd('/') + AlertsPath;
        }

        // A redirect would turn the POST into a GET, which looks like a delivery.
        var handler = new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false };
        using var client = new HttpClient(_config.OutboundProxy().Configure(handler));
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, url.Uri);
        request.Content = body is null ? null : new StringContent(body, new MediaTypeHeaderValue("application/json"));
        request.Headers.Authorization = Authorization();
        request.Headers.TryAddWithoutValidation("User-Agent", Api.ProductVersion.UserAgent("notifications"));
        try
        {
            using var response = await Deadline.RunAsync(
                s_timeout,
                time,
                stop => client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stop),
                cancellationToken
            );
            return response.IsSuccessStatusCode ? null : $"HTTP {(int)response.StatusCode}";
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return TerminalText.Escape(SecretPatterns.Redact(error.GetBaseException().Message));
        }
    }

    private AuthenticationHeaderValue? Authorization()
    {
        if (_url.UserInfo.Length == 0)
        {
            return _config.NotifyToken is { } token ? new("Bearer", token) : null;
        }

        var login = _url.UserInfo.Contains(':', StringComparison.Ordinal) ? _url.UserInfo : _url.UserInfo + ":";
        return new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(login))));
    }
}
