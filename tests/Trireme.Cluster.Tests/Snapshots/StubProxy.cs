using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>An HTTP proxy that demands a password, and gives one answer instead of forwarding.</summary>
internal sealed class StubProxy : IAsyncDisposable
{
    private readonly WebApplication _server;

    public StubProxy(string answer)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _server = builder.Build();
        _server.Run(async http =>
        {
            await http.Request.Body.CopyToAsync(Stream.Null);
            if (http.Request.Headers.ProxyAuthorization != "Basic " + Convert.ToBase64String("user:p@ss"u8))
            {
                http.Response.StatusCode = StatusCodes.Status407ProxyAuthenticationRequired;
                http.Response.Headers.ProxyAuthenticate = "Basic realm=\"test\"";
                return;
            }

            Requests.Enqueue(
                $"{http.Request.Method} {http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget}"
            );
            await http.Response.WriteAsync(answer);
        });
        _server.StartAsync().GetAwaiter().GetResult();
    }

    public string Url => $"http://user:p%40ss@{new Uri(_server.Urls.Single()).Authority}";

    public ConcurrentQueue<string> Requests { get; } = new();

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
