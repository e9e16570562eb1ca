using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Http1;
using Trireme.Ingress.Routing;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Serving;

/// <summary>Sends one request until it has an answer. The forwarder sees one exchange.</summary>
/// <remarks>
/// What was not connected goes to another target, whatever it is. What a backend may have seen is sent again if the rule asks for it and all of its body is still here.
/// Without such a rule, only a GET, HEAD or OPTIONS is repeated, within a budget, and only with evidence that the replica is at fault: these requests can have effects too.
/// </remarks>
internal sealed class Tries(HttpMessageHandler handler, Exchange exchange, TimeProvider time) : HttpMessageInvoker(handler, disposeHandler: false)
{
    private const int MaxUnconnected = 3;
    private const int MaxUnasked = 2;

    private static readonly TimeSpan s_reconnectPause = TimeSpan.FromMilliseconds(250);

    // A process that exits may close its connections before its listener.
    private static readonly TimeSpan s_exitPause = TimeSpan.FromMilliseconds(50);

    private HttpResponseMessage? _response;
    private bool _isFinished;
    private bool _hasReconnected;
    private int _repeats;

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

    private RetryPolicy? Policy => exchange.Match!.Rule.Retry;

    private bool IsSafe => !HasBody && exchange.Method is "GET" or "HEAD" or "OPTIONS";

    private bool MayRepeatUnasked => Policy is null && IsSafe && Upstream.Switches.Retries && _repeats < MaxUnasked && Outliers.HasRetryBudget;

    private bool MayReconnect => IsSafe && !_hasReconnected && (Policy is null ? Upstream.Switches.Retries : Policy.Attempts > 0);

    public override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (Body is { } body)
        {
            KeptBody.Attach(body, request);
        }

        if (HasBody)
        {
            Upload.Begin(time);
        }
        else
        {
            ResendGuard.Enable();
        }

        var rule = exchange.Match!.Rule;
        var isRepeatable = !HasBody || Body is not null;
        var unconnected = 0;
        while (true)
        {
            var target = exchange.Target!;
            var began = time.GetTimestamp();
            var cause = RetryCause.NotConnected;
            using (var timeout = rule.BackendTimeout is { } limit ? new CancellationTokenSource(limit, time) : null)
            using (var either = timeout is null ? null : CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken))
            {
                if (++exchange.Tries > 1)
                {
                    request.RequestUri = exchange.UrlAt(target, exchange.Backend!);
                }

                HasTimedOut = false;
                target.Begin();
                Outliers.Begin(exchange, target);
                try
                {
                    _response = await base.SendAsync(request, either?.Token ?? cancellationToken);
                    var status = (int)_response.StatusCode;
                    if (status == StatusCodes.Status101SwitchingProtocols && !request.Headers.NonValidated.Contains("Upgrade"))
                    {
                        _response.Dispose();
                        throw new HttpRequestException(HttpRequestError.InvalidResponse, "The backend switched protocols unasked");
                    }

                    target.Answered();
                    RecordStatus(status);
                    if (!isRepeatable || !ShouldRetry(status, target))
                    {
                        // The rest of this try's time is for its body.
                        if (rule.BackendTimeout - time.GetElapsedTime(began) is { } left && !(rule.Timeout - time.GetElapsedTime(Began) < left))
                        {
                            Deadline!.CancelAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
                        }

                        HasResponse = true;
                        return _response;
                    }

                    Outliers.End(exchange, Outcome.Unknown);
                    _response.Dispose();
                    cause = RetryCause.ErrorResponse;
                }
                catch (HttpRequestException e) when (e.InnerException is StaleConnectionException && MayReconnect)
                {
                    // This says nothing about the replica, so the request and its session stay there.
                    _hasReconnected = true;
                    Outliers.End(exchange, Outcome.Unknown);
                    RetryAt(target, RetryCause.BrokenConnection);
                    continue;
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && ++unconnected <= MaxUnconnected)
                {
                    // A target that refuses connections is avoided already. One that fails the TLS handshake is not.
                    Outliers.End(exchange, target.IsHealthy ? Outcome.Error : Outcome.Unknown);
                }
                catch (HttpRequestException e) when (e.InnerException is NotConnectedException && target.IsSilent && time.GetElapsedTime(Began) < rule.ConnectTimeout)
                {
                    // Short attempts instead of one long one, so that another endpoint is used as soon as it is ready.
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
                    cause = HasTimedOut ? RetryCause.Timeout : RetryCause.BrokenConnection;
                    var mayRetry = Policy is null ? !HasTimedOut && await ShouldRetryBrokenAsync(target, cancellationToken) : _repeats < Policy.Attempts;
                    if (!mayRetry)
                    {
                        throw;
                    }
                }
                finally
                {
                    target.End();
                }
            }

            if (cause != RetryCause.NotConnected)
            {
                _repeats++;
                await Task.Delay(Policy?.Backoff ?? TimeSpan.Zero, time, cancellationToken);
            }

            RetryAt(Upstream.Pick(target)!, cause);
        }
    }

    /// <summary>Chooses another target for a request that got no answer, if it may be sent again.</summary>
    public bool TryMoveAfterIdleTimeout()
    {
        var mayRetry = !HasTimedOut && MayRepeatUnasked && Outliers.IsAtFault(exchange.Target!, exchange.Kind);
        if (!mayRetry || Upstream.SiblingOf(exchange.Target!) is not { } sibling)
        {
            return false;
        }

        Outliers.End(exchange, Outcome.Timeout);
        _repeats++;
        RetryAt(sibling, RetryCause.Timeout);
        return true;
    }

    /// <summary>Records how the last try ended.</summary>
    public void Finish(ForwarderError error)
    {
        var outcome = error switch
        {
            ForwarderError.None => _response is not null && ServerErrors.IsGrpcError(_response) ? Outcome.Error : Outcome.Served,
            _ when HasTimedOut && !exchange.IsUploading => Outcome.Timeout,
            ForwarderError.Request or ForwarderError.RequestBodyDestination or ForwarderError.ResponseBodyDestination => Outcome.Error,
            ForwarderError.RequestTimedOut or ForwarderError.RequestCanceled or ForwarderError.RequestBodyCanceled or ForwarderError.ResponseBodyCanceled => Outcome.Abandoned,
            _ => Outcome.Unknown,
        };
        Outliers.End(exchange, outcome);
        _isFinished = true;

        // Clients leave long polls too. That is a failure only while the Service serves nobody.
        exchange.HasFailed = outcome == Outcome.Error || (outcome == Outcome.Abandoned && !exchange.IsStreaming && Outliers.IsFailing);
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
    private void RecordStatus(int status)
    {
        if (ServerErrors.IsError(status))
        {
            Outliers.End(exchange, Outcome.Error);
        }
        else
        {
            Outliers.ObserveAnswer(exchange);
        }
    }

    private void RetryAt(Target next, RetryCause cause)
    {
        exchange.Match!.Rule.Meter.CountRetry();
        var isStillConnecting = cause == RetryCause.NotConnected && next == exchange.Target;
        if (!isStillConnecting)
        {
            Upstream.Retries.Add(exchange.Target!, cause);
        }

        exchange.Target = next;
    }

    private bool ShouldRetry(int status, Target target)
    {
        if (Policy is { } policy)
        {
            return _repeats < policy.Attempts && policy.Codes.Contains(status);
        }

        if (!ServerErrors.IsError(status) || !MayRepeatUnasked || Upstream.SiblingOf(target) is null)
        {
            return false;
        }

        var isShuttingDown = status == StatusCodes.Status503ServiceUnavailable && !Upstream.IsReady(target);
        return isShuttingDown || Outliers.IsAtFault(target, exchange.Kind);
    }

    private async Task<bool> ShouldRetryBrokenAsync(Target target, CancellationToken cancellationToken)
    {
        if (!MayRepeatUnasked || Upstream.Pick(target) == target)
        {
            return false;
        }

        if (IsGone(target) || Outliers.IsAtFault(target, exchange.Kind))
        {
            return true;
        }

        // If the pod still accepts connections, only this request has failed, and it may have done its work.
        await Task.Delay(s_exitPause, time, cancellationToken);
        await target.ProbeAsync(cancellationToken);

        // This request may be what crashed it, and would go on to crash every replica.
        var mayRepeatAfterCrash = _repeats == 0 && Outliers.HasServed(exchange.Kind);
        return IsGone(target) || (!target.IsHealthy && mayRepeatAfterCrash);
    }

    private bool IsGone(Target target) => target.IsUnreachable || !Upstream.IsReady(target);
}
