using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>Sends one request until it has an answer. The forwarder sees one exchange.</summary>
/// <remarks>
/// What was not connected goes to another target, whatever it is. What a backend may have seen is sent again only if that does no harm (GET, HEAD, OPTIONS) or the rule asks for it,
/// and if all of its body is still here.
/// </remarks>
internal sealed class Tries(HttpMessageHandler handler, Exchange exchange, TimeProvider time) : HttpMessageInvoker(handler, disposeHandler: false)
{
    private const int MaxUnconnected = 3;
    private const int MaxUnasked = 2;

    private static readonly TimeSpan s_reconnectPause = TimeSpan.FromMilliseconds(250);

    public bool HasBody { get; init; }

    /// <summary>The body, if it was read beforehand.</summary>
    public ReadOnlyMemory<byte>? Body { get; init; }

    /// <summary>Ends the whole exchange; there is one if the rule has any timeout.</summary>
    public CancellationTokenSource? Deadline { get; init; }

    /// <summary>When the request came.</summary>
    public long Began { get; init; }

    /// <summary>Whether the last try ran into the rule's timeout for backends.</summary>
    public bool HasTimedOut { get; private set; }

    public override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (Body is { } body)
        {
            KeptBody.Attach(body, request);
        }

        // What has no content .NET sends again by itself when a connection ends without an answer.
        if (request.Method == HttpMethod.Post || request.Method == HttpMethod.Patch)
        {
            request.Content ??= new ByteArrayContent([]);
        }

        var rule = exchange.Match!.Rule;
        var isRepeatable = !HasBody || Body is not null;
        var isHarmless = request.Method == HttpMethod.Get || request.Method == HttpMethod.Head || request.Method == HttpMethod.Options;
        var retries = !isRepeatable ? 0 : rule.Retry?.Attempts ?? (isHarmless ? MaxUnasked : 0);
        var unconnected = 0;
        while (true)
        {
            var target = exchange.Target!;
            var began = time.GetTimestamp();
            var wasSent = true;
            using (var timeout = rule.BackendTimeout is { } limit ? new CancellationTokenSource(limit, time) : null)
            using (var either = timeout is null ? null : CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken))
            {
                exchange.Tries++;
                HasTimedOut = false;
                target.Begin();
                try
                {
                    var response = await base.SendAsync(request, either?.Token ?? cancellationToken);
                    target.Answered();
                    if (rule.Retry?.Codes.Contains((int)response.StatusCode) != true || retries-- <= 0)
                    {
                        // The rest of this try's time is for its body.
                        if (rule.BackendTimeout - time.GetElapsedTime(began) is { } left && !(rule.Timeout - time.GetElapsedTime(Began) < left))
                        {
                            Deadline!.CancelAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
                        }

                        return response;
                    }

                    response.Dispose();
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && ++unconnected <= MaxUnconnected)
                {
                    wasSent = false;
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && target.IsSilent && time.GetElapsedTime(Began) < rule.ConnectTimeout)
                {
                    // Short attempts instead of one long one, so that another endpoint is used as soon as it is ready.
                    wasSent = false;
                    await Task.Delay(s_reconnectPause, time, cancellationToken);
                }
                catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
                {
                    // With a body under way it may be the client that has failed.
                    HasTimedOut = timeout?.IsCancellationRequested == true;
                    if (cancellationToken.IsCancellationRequested || !isRepeatable || e.InnerException is NotConnectedException)
                    {
                        throw;
                    }

                    target.Failed();
                    if ((HasTimedOut && rule.Retry is null) || retries-- <= 0)
                    {
                        throw;
                    }
                }
                finally
                {
                    target.End();
                }
            }

            rule.Meter.CountRetry();
            if (wasSent && rule.Retry is { } retry)
            {
                await Task.Delay(retry.Backoff, time, cancellationToken);
            }

            exchange.Target = exchange.Backend!.Upstream!.Pick(target)!;
            request.RequestUri = exchange.UrlAt(exchange.Target, exchange.Backend);
        }
    }
}
