using System.Buffers;
using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using Trireme.Client.Access;
using Trireme.Cluster.Pki;
using Trireme.Component.Certificates;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>The supervisor's read-only TLS port. Scrapers get metrics; only servers get anything else.</summary>
internal sealed class DiagnosticsServer(
    MachineDirectory directory,
    MachineConfig config,
    ILoggerFactory loggers,
    TimeProvider time
) : IAsyncDisposable
{
    public const string LogsPath = "/logs";
    public const string ReportPath = "/report";
    public const string AlertsPath = "/alerts";
    public const string CertificatesPath = "/certificates";
    public const string SettingsPath = "/settings";
    public const string EtcdDiskPath = "/etcd-disk";

    private const int FlushBytes = 32 << 10;

    private WebApplication? _app;

    public required MachineLogs Logs { get; init; }

    public required MetricsRelay Metrics { get; init; }

    /// <summary>Null on a witness, which has no API client.</summary>
    public required ScrapeAccess? Scrapers { get; init; }

    public required Func<ReportRequest, CancellationToken, Task<MachineReport>> Report { get; init; }

    /// <summary>The notifier's state as JSON; empty if none runs.</summary>
    public required Func<string> Alerts { get; init; }

    /// <summary>Starts to listen on the machine's address, and returns the port.</summary>
    public async Task<int> StartAsync(int port, CancellationToken cancellationToken)
    {
        var logger = loggers.CreateLogger("Diagnostics");
        var (caName, ownName) = config.IsNode
            ? (PkiDirectory.ClusterCa, ServerCertificates.Kubelet)
            : (PkiDirectory.EtcdCa, ServerCertificates.EtcdServer);
        var own = Path.Combine(directory.Pki, ownName);
        var certificate = new CertificateFiles(own + ".crt", own + ".key", time, logger);
        var ca = new CertificateAuthorityFile(Path.Combine(directory.Pki, caName + ".crt"), time, logger);
        var https = new HttpsConnectionAdapterOptions
        {
            ServerCertificateSelector = (_, _) => certificate.Current.Certificate,
            HandshakeTimeout = TimeSpan.FromSeconds(30),
            ClientCertificateMode = ClientCertificateMode.AllowCertificate,

            // Verified for each request, so that open connections follow a CA rotation.
            ClientCertificateValidation = (_, _, _) => true,
            OnAuthenticate = (_, tls) => tls.CertificateChainPolicy = OfflineChain.TrustingNone(),
        };
        var builder = Listening.CreateBuilder(loggers, time);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = 256;
            kestrel.Limits.MaxRequestBodySize = 16 << 10;

            // The reader of a log may be a pager.
            kestrel.Limits.MinResponseDataRate = null;
            kestrel.ConfigureEndpointDefaults(listen => listen.Protocols = HttpProtocols.Http1);
            kestrel.Listen(config.AdvertiseAddress, port, listen => listen.UseHttps(https));
        });
        _app = builder.Build();
        _app.Run(http => HandleAsync(http, ca));
        await _app.ListenAsync(cancellationToken);
        return new Uri(_app.Urls.First()).Port;
    }

    public async ValueTask DisposeAsync()
    {
        if (_app is not null)
        {
            // Followed logs never end, so requests are not drained.
            await _app.StopAsync(new CancellationToken(canceled: true))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _app.DisposeAsync();
        }
    }

    private static Task FailAsync(HttpContext http, HttpStatusCode status, string message)
    {
        http.Response.StatusCode = (int)status;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(message + "\n", http.RequestAborted);
    }

    private static async Task<T> ReadAsync<T>(HttpContext http, JsonTypeInfo<T> type) =>
        await JsonSerializer.DeserializeAsync(http.Request.Body, type, http.RequestAborted)
        ?? throw new JsonException();

    private async Task HandleAsync(HttpContext http, CertificateAuthorityFile ca)
    {
        try
        {
            var status = await AuthorizeAsync(http, ca);
            await (status == HttpStatusCode.OK ? AnswerAsync(http) : FailAsync(http, status, status.ToString()));
        }
        catch (JsonException)
        {
            await FailAsync(http, HttpStatusCode.BadRequest, "The request body is not valid");
        }
        catch (Exception error) when (ExpectedFailure.Is(error) && !http.Response.HasStarted)
        {
            await FailAsync(http, HttpStatusCode.BadGateway, error.Message);
        }
    }

    private async Task<HttpStatusCode> AuthorizeAsync(HttpContext http, CertificateAuthorityFile ca)
    {
        var caller =
            http.Connection.ClientCertificate is { } certificate
            && ca.Verify(certificate, null, KeyPurpose.ClientAuth, out _)
            && CertificateSubject.TryRead(certificate, out var subject, out _)
                ? new Caller(subject.CommonName, subject.Organizations)
                : null;

        // A witness trusts the etcd CA, whose clients can already read all of its data.
        if (caller is not null && (!config.IsNode || caller.Groups.Contains(ClusterIdentities.Supervisors)))
        {
            return HttpStatusCode.OK;
        }

        if (Scrapers is not null && http.Request.Path.StartsWithSegments("/metrics", StringComparison.Ordinal))
        {
            return await Scrapers.CheckAsync(
                caller,
                http.Request.Headers.Authorization.ToString(),
                http.RequestAborted
            );
        }

        return caller is null ? HttpStatusCode.Unauthorized : HttpStatusCode.Forbidden;
    }

    private async Task AnswerAsync(HttpContext http)
    {
        var (response, stop, json) = (http.Response, http.RequestAborted, DiagnosticsJson.Default);
        switch (http.Request.Path.Value ?? "")
        {
            case LogsPath:
                await StreamLogsAsync(response, await ReadAsync(http, json.LogQuery), stop);
                break;
            case ReportPath:
                var report = await Report(await ReadAsync(http, json.ReportRequest), stop);
                await JsonSerializer.SerializeAsync(response.Body, report, json.MachineReport, stop);
                break;
            case AlertsPath:
                await response.WriteAsync(Alerts(), stop);
                break;
            case CertificatesPath:
                var facts = CertificateFacts.Of(CertificateInventory.Read(directory, config, time.GetUtcNow()));
                await JsonSerializer.SerializeAsync(response.Body, facts, json.CertificateFacts, stop);
                break;
            case SettingsPath:
                await JsonSerializer.SerializeAsync(response.Body, OwnSettings.Read(directory), json.OwnSettings, stop);
                break;
            case EtcdDiskPath:
                var disk = MemberDisks.ReadOwn(directory, config);
                await JsonSerializer.SerializeAsync(response.Body, disk, json.DataDisk, stop);
                break;
            case "/metrics/targets" when config.IsServer:
                response.ContentType = "application/json";
                await response.WriteAsync(ScrapeTargets.ToJson(KnownMachine.Load(directory)), stop);
                break;
            case var path
                when path.Split('/') is ["", "metrics", var name] && await Metrics.ReadAsync(name, stop) is { } page:
                response.ContentType = MetricsRegistry.ContentType;
                await response.WriteAsync(page, stop);
                break;
            default:
                var names = string.Join(", ", Metrics.Sources.Keys);
                await FailAsync(
                    http,
                    HttpStatusCode.NotFound,
                    $"Use /metrics/NAME with one of: {names}, dns, witnesses"
                );
                break;
        }
    }

    // One entry per line. An empty line means "up to date", and doubles as the heartbeat.
    private async Task StreamLogsAsync(HttpResponse response, LogQuery query, CancellationToken cancellationToken)
    {
        await response.StartAsync(cancellationToken);
        var output = response.BodyWriter;
        var unflushed = 0;
        await foreach (var entry in Logs.ReadAsync(query, cancellationToken))
        {
            var line = entry is null
                ? []
                : JsonSerializer.SerializeToUtf8Bytes(entry, DiagnosticsJson.Default.LogEntry);
            output.Write<byte>(line);
            output.Write("\n"u8);
            unflushed += line.Length;
            if (entry is null || unflushed >= FlushBytes)
            {
                unflushed = 0;
                await output.FlushAsync(cancellationToken);
            }
        }
    }
}
