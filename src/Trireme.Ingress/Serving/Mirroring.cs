using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Http1;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>Sends copies of requests to mirrors. Nobody waits for them: a mirror that is slow gets fewer.</summary>
internal sealed class Mirroring(HttpMessageHandler handler, TimeProvider time)
{
    private const int MaxWaiting = 64;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(10);

    /// <summary>Returns when the copies are made.</summary>
    /// <param name="http">The request, as its backend gets it.</param>
    /// <param name="exchange">What is known of it.</param>
    /// <param name="body">Empty if it has none; null if it was not kept.</param>
    public async Task CopyAsync(HttpContext http, Exchange exchange, ReadOnlyMemory<byte>? body)
    {
        var rule = exchange.Match!.Rule;
        foreach (var mirror in rule.Filters.Mirrors.Concat(exchange.Backend!.Filters.Mirrors).Where(m => m.Dice.Next() < m.Share))
        {
            if (body is not { } whole || mirror.Backend.Upstream?.Pick() is not { Waiting: < MaxWaiting } target || HttpMethods.IsConnect(http.Request.Method))
            {
                rule.Meter.CountUnmirrored();
                continue;
            }

            _ = SendAsync(await MakeCopyAsync(http, exchange, mirror.Backend, target, whole), mirror.Backend, target, rule.Meter);
        }
    }

    private static async ValueTask<HttpRequestMessage> MakeCopyAsync(HttpContext http, Exchange exchange, Backend backend, Target target, ReadOnlyMemory<byte> body)
    {
        var copy = new HttpRequestMessage(HttpMethod.Parse(http.Request.Method), (Uri?)null)
        {
            Version = backend.IsHttp2 ? HttpVersion.Version20 : HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body.IsEmpty ? null : new ReadOnlyMemoryContent(body),
        };
        await exchange.TransformRequestAsync(http, copy, target.Origin, CancellationToken.None);
        copy.RequestUri = exchange.UrlAt(target, backend);
        return copy;
    }

    private async Task SendAsync(HttpRequestMessage copy, Backend backend, Target target, RouteMeter meter)
    {
        using var timeout = new CancellationTokenSource(s_patience, time);
        using var invoker = new HttpMessageInvoker(backend.Handler ?? handler, disposeHandler: false);
        if (copy.Content is null)
        {
            ResendGuard.Enable();
        }

        target.Begin();
        try
        {
            (await invoker.SendAsync(copy, timeout.Token)).Dispose();
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            meter.CountUnmirrored();
        }
        finally
        {
            target.End();
            copy.Dispose();
        }
    }
}
