using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Trireme.Ingress.Serving;
using Trireme.TestKit.Network;

namespace Trireme.Ingress.Tests;

/// <summary>A backend that answers <c>NAME TARGET[ BODY]</c>, with the request's headers as <c>Saw-*</c>.</summary>
internal sealed class Echo(string name) : IAsyncDisposable
{
    private WebServer? _server;

    public int Port { get; } = FreePort.Next();

    /// <summary>Target and body of each request.</summary>
    public ConcurrentQueue<string> Seen { get; } = new();

    /// <summary>Requests with <c>?hold</c> wait for it.</summary>
    public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Changes the status or headers of each response.</summary>
    public Action<HttpContext>? Intercept { get; set; }

    /// <summary>Handles each request in place of the echo.</summary>
    public RequestDelegate? Fault { get; set; }

    public static async Task<Echo> StartAsync(string name, X509Certificate2? certificate = null)
    {
        var echo = new Echo(name);
        var sockets = new WebSocketMiddleware(echo.AnswerAsync, Options.Create(new Microsoft.AspNetCore.Builder.WebSocketOptions()), NullLoggerFactory.Instance);
        echo._server = await WebServer.StartAsync(Configure, false, sockets.Invoke, NullLoggerFactory.Instance, TimeProvider.System, CancellationToken.None);
        return echo;

        void Configure(KestrelServerOptions kestrel)
        {
            RequestLimits.Apply(kestrel.Limits);
            if (certificate is not null)
            {
                var tls = new HttpsConnectionAdapterOptions { ServerCertificate = certificate, ClientCertificateMode = ClientCertificateMode.AllowCertificate };
                tls.AllowAnyClientCertificate();
                kestrel.Listen(IPAddress.Loopback, echo.Port, listen => listen.UseHttps(tls));
                return;
            }

            kestrel.AllowAlternateSchemes = true;
            kestrel.Listen(IPAddress.Loopback, echo.Port, listen => listen.Use(next => connection => CleartextHttp2.TellApartAsync(connection, next, TimeProvider.System)));
        }
    }

    /// <summary>Closes the port, and leaves running requests alone.</summary>
    public void StopListening() => _ = Interlocked.Exchange(ref _server, null)!.StopAsync(CancellationToken.None);

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _server, null) is { } server)
        {
            await server.StopAsync(new CancellationToken(canceled: true));
        }
    }

    private async Task AnswerAsync(HttpContext http)
    {
        if (http.WebSockets.IsWebSocketRequest)
        {
            using var socket = await http.WebSockets.AcceptWebSocketAsync();
            var buffer = new byte[100];
            var message = await socket.ReceiveAsync(buffer.AsMemory(), http.RequestAborted);
            await socket.SendAsync(buffer.AsMemory(0, message.Count), WebSocketMessageType.Text, true, http.RequestAborted);
            await socket.ReceiveAsync(buffer.AsMemory(), http.RequestAborted);
            return;
        }

        var request = $"{http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget} {await new StreamReader(http.Request.Body).ReadToEndAsync()}".TrimEnd();
        Seen.Enqueue(request);
        if (Fault is { } fault)
        {
            await fault(http);
            return;
        }

        var query = http.Request.Query;
        var isEarly = Seen.Count(r => r == request) <= int.Parse(query["times"].FirstOrDefault() ?? "1000", CultureInfo.InvariantCulture);
        if (query.ContainsKey("hold") && isEarly)
        {
            await Release.Task.WaitAsync(http.RequestAborted);
        }

        if (query.ContainsKey("abort") && isEarly)
        {
            // Half an answer: for none at all the client of .NET would try again by itself.
            await http.Features.GetRequiredFeature<Microsoft.AspNetCore.Connections.Features.IConnectionSocketFeature>().Socket.SendAsync("HTTP/1.1 nonsense\r\n\r\n"u8.ToArray());
            await Release.Task.WaitAsync(http.RequestAborted);
        }

        http.Response.StatusCode = query.ContainsKey("fail") && isEarly ? 500 : 200;
        foreach (var (header, values) in http.Request.Headers)
        {
            http.Response.Headers["Saw-" + header] = values;
        }

        http.Response.Headers.StrictTransportSecurity = "max-age=1";
        http.Response.Headers["Saw-Protocol"] = http.Request.Protocol;
        Intercept?.Invoke(http);
        await http.Response.WriteAsync($"{name} {request}");
        if (http.Response.SupportsTrailers() && http.Request.Protocol == "HTTP/2")
        {
            http.Response.AppendTrailer("grpc-status", "0");
        }
    }
}
