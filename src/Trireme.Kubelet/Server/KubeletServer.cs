using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Access;
using Trireme.Component.Certificates;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Images.Mirror;
using Trireme.Primitives;

namespace Trireme.Kubelet.Server;

/// <summary>The kubelet's HTTPS server: what the API server asks a node for (logs, exec, statistics).</summary>
/// <remarks>
/// Clients show a certificate of the cluster's CA or a token, and the API says what they may have (<see cref="NodeAccess"/>). The API server's own identity is one of
/// them: its right hangs on a binding like anybody's.
/// </remarks>
internal sealed class KubeletServer : IAsyncDisposable
{
    private readonly WebApplication _app;

    private KubeletServer(WebApplication app) => _app = app;

    /// <summary>Port on which it listens.</summary>
    internal int Port => _app.Urls.Select(u => new Uri(u).Port).First();

    /// <summary>Starts to listen.</summary>
    /// <exception cref="AddressUnavailableException">The address cannot be bound.</exception>
    /// <exception cref="IOException">The certificate cannot be read.</exception>
    public static async Task<KubeletServer> StartAsync(
        KubeletOptions options, KubeletPaths paths, IApiClient client, KubeletEndpoints endpoints, ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken)
    {
        var log = loggers.CreateLogger<KubeletServer>();
        var files = options.TlsCertFile is { } cert && options.TlsPrivateKeyFile is { } key ? new CertificateFiles(cert, key, time, log) : null;
        var fallback = files is null ? SelfSignedCertificate.Create(IPAddress.Parse(options.NodeIP ?? "127.0.0.1"), time) : null;
        var authority = options.ClientCaFile is { } ca ? new CertificateAuthorityFile(ca, time, log) : null;
        if (authority is null)
        {
            log.LogWarning("No --client-ca-file: client certificates are rejected on port {Port}, so logs and exec do not work", options.Port);
        }

        var builder = Listening.CreateBuilder(loggers, time);
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(new LargeBlocks());
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MinResponseDataRate = null;
            kestrel.Limits.MinRequestBodyDataRate = null;
            kestrel.Limits.MaxRequestBodySize = null;

            // The command of an exec is in the URL, and Kestrel's default of 8 KiB refuses a longer script. Go's limit is 1 MiB.
            kestrel.Limits.MaxRequestLineSize = 1 << 20;
            kestrel.Limits.MaxRequestHeadersTotalSize = 1 << 20;
            kestrel.Listen(IPAddress.Parse(options.Address), options.Port, listen =>
            {
                // Exec and port-forward upgrade the connection, which only HTTP/1.1 can.
                listen.Protocols = HttpProtocols.Http1;
                listen.UseHttps(https =>
                {
                    https.ServerCertificateSelector = (_, _) => files?.Current.Certificate ?? fallback;
                    https.ClientCertificateMode = ClientCertificateMode.AllowCertificate;
                    https.ClientCertificateValidation = (_, _, _) => true; // Judged per request, so that the answer is a status and not a broken handshake.
                    https.OnAuthenticate = (_, tls) => tls.CertificateChainPolicy = OfflineChain.TrustingNone();
                });
            });
        });
        var app = builder.Build();
        app.UseWebSockets();
        var access = new NodeAccess(client, options.NodeName, time);
        var tokens = new BearerTokens(client, time);
        app.Run(http => endpoints.Mirror is { } mirror && http.Request.Path.StartsWithSegments(MirrorEndpoints.Prefix)
            ? mirror.HandleAsync(http)
            : AnswerAsync(http, authority, tokens, access, endpoints, log));
        await app.ListenAsync(cancellationToken);
        log.LogInformation("Kubelet is listening on {Address}:{Port}, root directory {Root}", options.Address, options.Port, paths.Root);
        return new KubeletServer(app);
    }

    public async ValueTask DisposeAsync()
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(2));
        await _app.StopAsync(patience.Token);
        await _app.DisposeAsync();
    }

    private static async Task AnswerAsync(HttpContext http, CertificateAuthorityFile? authority, BearerTokens tokens, NodeAccess access, KubeletEndpoints endpoints, ILogger log)
    {
        var caller = http.Connection.ClientCertificate is { } certificate && authority?.Verify(certificate, null, KeyPurpose.ClientAuth, out _) == true
            && CertificateSubject.TryRead(certificate, out var subject, out _)
            ? new Caller(subject.CommonName, subject.Organizations)
            : null;
        bool allowed;
        try
        {
            caller ??= await tokens.OwnerAsync(http.Request.Headers.Authorization.ToString(), http.RequestAborted);
            allowed = caller is not null && await access.MayAsync(caller, http.Request.Method, http.Request.Path.Value, http.RequestAborted);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            log.LogWarning("Failed to check kubelet access for {User}: {Reason}", caller?.Name ?? "a bearer token", e.Message);
            await PlainAsync(http, StatusCodes.Status500InternalServerError, caller is null ? "Authentication error" : $"Authorization error (user={caller.Name}): {e.Message}");
            return;
        }

        if (!allowed)
        {
            var (verb, subresource) = NodeAccess.RightFor(http.Request.Method, http.Request.Path.Value);
            await (caller is null
                ? PlainAsync(http, StatusCodes.Status401Unauthorized, "Unauthorized")
                : PlainAsync(http, StatusCodes.Status403Forbidden, $"Forbidden (user={caller.Name}, verb={verb}, resource=nodes, subresource={subresource})"));
            return;
        }

        await endpoints.HandleAsync(http);
    }

    private static Task PlainAsync(HttpContext http, int code, string text)
    {
        http.Response.StatusCode = code;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text, http.RequestAborted);
    }
}
