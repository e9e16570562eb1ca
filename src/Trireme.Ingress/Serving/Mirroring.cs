using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>Sends copies of requests to mirrors, and to replicas that are being tested. Nobody waits for them: a mirror that is slow gets fewer.</summary>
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

    /// <summary>Tests a replica with a request that another has served, at no cost to the client. Returns when the copy is made.</summary>
    public async Task TestAsync(HttpContext http, Exchange exchange, Target target)
    {
        var backend = exchange.Backend!;
        _ = SendTestAsync(await MakeCopyAsync(http, exchange, backend, target, default), backend, target, exchange.Kind);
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

    private async Task SendTestAsync(HttpRequestMessage copy, Backend backend, Target target, int kind)
    {
        var outliers = backend.Upstream!.Outliers;
        using var timeout = new CancellationTokenSource(outliers.LimitOf(kind), time);
        using var invoker = new HttpMessageInvoker(backend.Handler ?? handler, disposeHandler: false);
        try
        {
            using var response = await invoker.SendAsync(copy, timeout.Token);
            await response.Content.CopyToAsync(Stream.Null, timeout.Token);
            outliers.EndCopy(target, kind, ServerErrors.IsError((int)response.StatusCode) ? Outcome.Error : Outcome.Served);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            outliers.EndCopy(target, kind, timeout.IsCancellationRequested ? Outcome.Timeout : Outcome.Error);
        }
        finally
        {
            copy.Dispose();
        }
    }

    private async Task SendAsync(HttpRequestMessage copy, Backend backend, Target target, RouteMeter meter)
    {
        using var timeout = new CancellationTokenSource(s_patience, time);
        using var invoker = new HttpMessageInvoker(backend.Handler ?? handler, disposeHandler: false);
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
