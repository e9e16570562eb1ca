using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Serving;

/// <summary>Sends one request until it has an answer. The forwarder sees one exchange.</summary>
/// <remarks>
/// What was not connected goes to another target, whatever it is. What a backend may have seen is sent again only if that does no harm (GET, HEAD, OPTIONS) or the rule asks for it,
/// and if all of its body is still here. Retries that the rule does not ask for have a budget.
/// </remarks>
internal sealed class Tries(HttpMessageHandler handler, Exchange exchange, TimeProvider time) : HttpMessageInvoker(handler, disposeHandler: false), IRequestSender
{
    private const int MaxUnconnected = 3;
    private const int MaxUnasked = 2;

    private static readonly TimeSpan s_reconnectPause = TimeSpan.FromMilliseconds(250);

    private HttpRequestMessage? _request;
    private HttpResponseMessage? _response;
    private bool _isFinished;

    public bool HasBody { get; init; }

    /// <summary>The body, if it was read beforehand.</summary>
    public ReadOnlyMemory<byte>? Body { get; init; }

    /// <summary>Ends the whole exchange; there is one if the rule has any timeout.</summary>
    public CancellationTokenSource? Deadline { get; init; }

    /// <summary>When the request came.</summary>
    public long Began { get; init; }

    /// <summary>Whether the last try ran into the rule's timeout for backends.</summary>
    public bool HasTimedOut { get; private set; }

    public bool HasResponse { get; private set; }

    private Upstream Upstream => exchange.Backend!.Upstream!;

    private OutlierDetector Outliers => Upstream.Outliers;

    public static bool IsSafe(string method) => method is "GET" or "HEAD" or "OPTIONS";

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

        _request = request;
        await RunAsync(this, cancellationToken);
        return _response!;
    }

    async ValueTask<int> IRequestSender.SendAsync(Target target, CancellationToken cancellationToken)
    {
        if (exchange.Tries > 1)
        {
            _request!.RequestUri = exchange.UrlAt(target, exchange.Backend!);
        }

        _response = await base.SendAsync(_request!, cancellationToken);
        return (int)_response.StatusCode;
    }

    void IRequestSender.Discard() => _response!.Dispose();

    /// <summary>Returns when the sender holds the response for the client.</summary>
    public async ValueTask RunAsync(IRequestSender sender, CancellationToken cancellationToken)
    {
        var rule = exchange.Match!.Rule;
        var isRepeatable = !HasBody || Body is not null;
        var unasked = IsSafe(_request?.Method.Method ?? exchange.Method) ? MaxUnasked - exchange.Tries : 0;
        var retries = isRepeatable ? rule.Retry?.Attempts ?? unasked : 0;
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
                Outliers.Begin(exchange, target);
                try
                {
                    var status = await sender.SendAsync(target, either?.Token ?? cancellationToken);
                    target.Answered();
                    RecordStatus(status, began);
                    if (retries-- <= 0 || !ShouldRetry(status, target))
                    {
                        // The rest of this try's time is for its body.
                        if (rule.BackendTimeout - time.GetElapsedTime(began) is { } left && !(rule.Timeout - time.GetElapsedTime(Began) < left))
                        {
                            Deadline!.CancelAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
                        }

                        HasResponse = true;
                        return;
                    }

                    Outliers.End(exchange, Outcome.Unknown);
                    sender.Discard();
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && ++unconnected <= MaxUnconnected)
                {
                    // A target that refuses connections is avoided already. One that fails the TLS handshake is not.
                    Outliers.End(exchange, target.IsHealthy ? Outcome.Error : Outcome.Unknown);
                    wasSent = false;
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && target.IsSilent && time.GetElapsedTime(Began) < rule.ConnectTimeout)
                {
                    // Short attempts instead of one long one, so that another endpoint is used as soon as it is ready.
                    wasSent = false;
                    Outliers.End(exchange, Outcome.Unknown);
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

                    Outliers.End(exchange, HasTimedOut ? Outcome.Timeout : Outcome.Error);
                    var mayRetry = rule.Retry is not null || (!HasTimedOut && Outliers.HasRetryBudget);
                    if (!mayRetry || retries-- <= 0)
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

            exchange.Target = Upstream.Pick(target)!;
        }
    }

    /// <summary>Chooses another target for a request that got no answer, if it may be sent again.</summary>
    public bool TryMoveAfterIdleTimeout()
    {
        var mayRetry = !HasTimedOut && !HasBody && IsSafe(exchange.Method) && exchange.Match!.Rule.Retry is null && exchange.Tries <= MaxUnasked;
        if (!mayRetry || !Outliers.HasRetryBudget || Upstream.SiblingOf(exchange.Target!) is not { } sibling)
        {
            return false;
        }

        Outliers.End(exchange, Outcome.Timeout);
        exchange.Match!.Rule.Meter.CountRetry();
        exchange.Target = sibling;
        return true;
    }

    /// <summary>Records how the last try ended, and returns whether it was served in time.</summary>
    public bool Finish(ForwarderError error)
    {
        var outcome = error switch
        {
            ForwarderError.None => _response is not null && ServerErrors.IsGrpcError(_response) ? Outcome.Error : Outcome.Served,
            _ when HasTimedOut && !exchange.IsUploading => Outcome.Timeout,
            ForwarderError.Request or ForwarderError.RequestBodyDestination or ForwarderError.ResponseBodyDestination => Outcome.Error,
            ForwarderError.RequestTimedOut or ForwarderError.RequestCanceled or ForwarderError.RequestBodyCanceled or ForwarderError.ResponseBodyCanceled => Outcome.Abandoned,
            _ => Outcome.Unknown,
        };
        var isInTime = Outliers.End(exchange, outcome);
        _isFinished = true;

        // Clients leave long polls too. That is a failure only while the Service serves nobody.
        exchange.HasFailed = outcome == Outcome.Error || (outcome == Outcome.Abandoned && !exchange.IsStreaming && Outliers.IsFailing);
        return isInTime && outcome == Outcome.Served;
    }

    protected override void Dispose(bool disposing)
    {
        if (!_isFinished)
        {
            Outliers.End(exchange, Outcome.Unknown);
        }

        base.Dispose(disposing);
    }

    // A good status leaves the try open: its body or trailers may still fail.
    private void RecordStatus(int status, long began)
    {
        if (ServerErrors.IsError(status))
        {
            Outliers.End(exchange, Outcome.Error);
        }
        else
        {
            Outliers.ObserveLatency(exchange.Kind, time.GetElapsedTime(began));
        }
    }

    private bool ShouldRetry(int status, Target target) => exchange.Match!.Rule.Retry is { } retry
        ? retry.Codes.Contains(status)
        : ServerErrors.IsError(status) && Outliers.HasRetryBudget && Outliers.MaySucceedElsewhere(exchange, target) && Upstream.SiblingOf(target) is not null;
}
