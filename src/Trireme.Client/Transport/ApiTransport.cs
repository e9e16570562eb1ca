using System.Diagnostics.Metrics;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Client.Configuration;
using Trireme.Primitives;

namespace Trireme.Client.Transport;

/// <summary>A request as it goes to whichever server answers.</summary>
/// <param name="Method">HTTP method.</param>
/// <param name="PathAndQuery">Path from the server's base address on.</param>
/// <param name="Body">Body, or null.</param>
/// <param name="ContentType">Media type of the body.</param>
/// <param name="Replayable">Whether it may be sent again when it is not known if it was carried out.</param>
internal readonly record struct ApiRequest(HttpMethod Method, string PathAndQuery, ReadOnlyMemory<byte>? Body, string? ContentType, bool Replayable)
{
    /// <summary>The term of leadership in which it is made; null for one that is not elected.</summary>
    public string? Term { get; init; }

    /// <summary>Whether an answer of which the store did not confirm that it is the newest state is none.</summary>
    public bool Confirmed { get; init; }

    /// <summary>The media types to ask for; null for plain JSON.</summary>
    public string? Accept { get; init; }
}

/// <summary>Sends requests to the server in use and fails over to the next.</summary>
/// <remarks>
/// 1. The server that answered last gets the request. 2. If no connection comes about, or the request may be replayed and its answer
/// was lost, the next server gets it at once; after a whole round there is a short pause and one more round. 3. 429 and 503 with
/// Retry-After are waited out a few times. 4. A server that answers 503 or 504, as one does that has lost its store, keeps this request but gets no further one
/// while there is another server. 5. What remains is <see cref="ApiUnavailableException"/>.
/// </remarks>
internal sealed class ApiTransport : IDisposable
{
    private const int MaxThrottles = 4;
    private static readonly TimeSpan s_maxRetryAfter = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_roundPause = TimeSpan.FromMilliseconds(100);

    private static readonly Counter<long> s_requests = Meters.Shared.CreateCounter<long>(
        "rest_client_requests_total", null, "Number of HTTP requests, partitioned by status code, method, and host.");

    private static readonly Histogram<double> s_seconds = Meters.Shared.CreateHistogram<double>(
        "rest_client_request_duration_seconds", "s", "Request latency in seconds. Broken down by verb, and host.");

    private readonly EndpointSet _endpoints;
    private readonly ConnectionPool _connections;
    private readonly bool _ownsConnections;
    private readonly TimeProvider _time;
    private readonly ApiClientOptions _options;
    private readonly ILogger _logger;
    private readonly TimeSpan? _attemptTimeout;
    private readonly string _userAgent;

    private readonly Lock _lock = new();

    // Guarded by _lock. They live as long as this one.
    private readonly List<ApiTransport> _impatient = [];

    /// <param name="options">Servers and credentials.</param>
    /// <param name="logger">Failovers are logged at debug level.</param>
    /// <param name="time">Timeouts and pauses.</param>
    /// <param name="userAgent">What the servers are told.</param>
    /// <param name="attemptTimeout">How long one server may take; null for as long as the request has.</param>
    /// <param name="shared">Connections that another transport owns; null opens its own.</param>
    public ApiTransport(ApiClientOptions options, ILogger logger, TimeProvider time, string userAgent, TimeSpan? attemptTimeout = null, ConnectionPool? shared = null)
    {
        _endpoints = new EndpointSet(options.Servers);
        _connections = shared ?? new ConnectionPool(options, time, logger);
        _ownsConnections = shared is null;
        _time = time;
        _logger = logger;
        _options = options;
        _attemptTimeout = attemptTimeout;
        _userAgent = userAgent;
    }

    /// <summary>Sends and reads the whole answer.</summary>
    /// <returns>The answer, and whether an earlier try may have been carried out too.</returns>
    public Task<(HttpStatusCode Code, PooledBody Body, bool Ambiguous)> ExchangeAsync(ApiRequest request, CancellationToken cancellationToken) =>
        ExchangeAsync(request, static async (response, token) => (response.StatusCode, await PooledBody.ReadAsync(response.Content, token)), cancellationToken);

    /// <summary>Sends and reads the answer in the caller's way.</summary>
    /// <param name="request">What is sent.</param>
    /// <param name="read">Called again from the start when the answer breaks off and another server gives it.</param>
    /// <param name="cancellationToken">Ends the request.</param>
    public async Task<(HttpStatusCode Code, T Result, bool Ambiguous)> ExchangeAsync<T>(
        ApiRequest request, Func<HttpResponseMessage, CancellationToken, Task<(HttpStatusCode, T)>> read, CancellationToken cancellationToken)
        where T : class
    {
        using var timeout = new CancellationTokenSource(TimeoutOf(request), _time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        return await SendAsync(request, read, linked.Token, cancellationToken);
    }

    /// <summary>Sends and returns as soon as the headers are there; the body is the caller's to read, without limit of time.</summary>
    public async Task<HttpResponseMessage> OpenAsync(ApiRequest request, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeoutOf(request), _time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        var (_, response, _) = await SendAsync<HttpResponseMessage>(request, null, linked.Token, cancellationToken);
        return response;
    }

    /// <summary>Another one to the same servers; see <see cref="IApiClient.Impatient"/>.</summary>
    public ApiTransport Impatient(TimeSpan attemptTimeout)
    {
        var impatient = new ApiTransport(_options, _logger, _time, _userAgent, attemptTimeout);
        lock (_lock)
        {
            _impatient.Add(impatient);
        }

        return impatient;
    }

    /// <inheritdoc cref="ApiClient.Share"/>
    public ApiTransport Share()
    {
        _connections.Refresh();
        return new ApiTransport(_options, _logger, _time, _userAgent, _attemptTimeout, _connections);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _impatient.ForEach(i => i.Dispose());
        }

        if (_ownsConnections)
        {
            _connections.Dispose();
        }
    }

    // A controller's write must outlast a silent webhook whose failure is ignored, which may take all of the usual 30 s.
    private TimeSpan TimeoutOf(ApiRequest request) => request.Term is null ? _options.RequestTimeout : _options.RequestTimeout * 2;

    private static void Count(HttpMethod method, Uri endpoint, HttpStatusCode code, TimeSpan elapsed)
    {
        var host = new KeyValuePair<string, object?>("host", endpoint.Authority);
        s_requests.Add(1, new("code", ((int)code).ToString(CultureInfo.InvariantCulture)), new("method", method.Method), host);
        s_seconds.Record(elapsed.TotalSeconds, new("verb", method.Method), host);
    }

    private async Task<(HttpStatusCode Code, T Result, bool Ambiguous)> SendAsync<T>(
        ApiRequest request,
        Func<HttpResponseMessage, CancellationToken, Task<(HttpStatusCode, T)>>? read,
        CancellationToken requestToken,
        CancellationToken callerToken)
        where T : class
    {
        var maxAttempts = Math.Max(2 * _endpoints.Count, 3);
        var throttles = 0;
        var ambiguous = false;
        for (var attempt = 1; ; attempt++)
        {
            var endpoint = _endpoints.Current;
            HttpResponseMessage? response = null;
            var keep = false;
            var (invoker, authorization) = _connections.Get();
            using var patience = _attemptTimeout is { } limit ? new CancellationTokenSource(limit, _time) : null;
            using var either = CancellationTokenSource.CreateLinkedTokenSource(requestToken, patience?.Token ?? CancellationToken.None);
            try
            {
                using var message = Message(_options, endpoint, request, authorization, _userAgent);
                var began = _time.GetTimestamp();
                response = await invoker.SendAsync(message, either.Token);
                Count(request.Method, endpoint, response.StatusCode, _time.GetElapsedTime(began));
                if (throttles < MaxThrottles && RetryAfter(response) is { } wait)
                {
                    throttles++;
                    attempt--;
                    await Task.Delay(wait, _time, requestToken);
                    continue;
                }

                if (response.StatusCode is HttpStatusCode.ServiceUnavailable or HttpStatusCode.GatewayTimeout)
                {
                    _endpoints.ReportFailure(endpoint);
                }

                if (request.Confirmed && IsUnconfirmed(response))
                {
                    _endpoints.ReportFailure(endpoint);
                    if (attempt >= _endpoints.Count)
                    {
                        throw new ApiUnavailableException($"{request.Method} {request.PathAndQuery} at {endpoint.Authority}: {StaleRead.Text}");
                    }

                    continue;
                }

                if (read is null)
                {
                    keep = true;
                    return (response.StatusCode, (T)(object)response, ambiguous);
                }

                var (code, result) = await read(response, either.Token);
                return (code, result, ambiguous);
            }
            catch (Exception e) when (!callerToken.IsCancellationRequested && IsTransportFailure(e))
            {
                _endpoints.ReportFailure(endpoint);
                if (patience?.IsCancellationRequested == true)
                {
                    // The connection may hang, or lead through a balancer to a server that does.
                    _connections.Replace(invoker);
                }

                var unsent = IsConnectFailure(e);
                ambiguous |= !unsent;
                if (attempt >= maxAttempts || requestToken.IsCancellationRequested || !(unsent || request.Replayable))
                {
                    var route = _options.Proxy is { } proxy && !proxy.IsBypassed(endpoint) ? $" through proxy {proxy}" : "";
                    throw new ApiUnavailableException($"{request.Method} {request.PathAndQuery} at {endpoint.Authority}{route}: {ConnectionErrors.Describe(e)}", e);
                }

                _logger.LogDebug(e, "{Method} {Path} failed at {Server}, trying {Next}", request.Method, request.PathAndQuery, endpoint, _endpoints.Current);
            }
            catch (Exception e) when (callerToken.IsCancellationRequested && (e is HttpRequestException or IOException))
            {
                // Cancelled in the middle of a handshake or a ping, the connection tells of its own end; who cancelled looks for this.
                throw new OperationCanceledException(e.Message, e, callerToken);
            }
            finally
            {
                if (!keep)
                {
                    response?.Dispose();
                }
            }

            if (attempt % _endpoints.Count == 0)
            {
                await PauseAsync(requestToken, callerToken);
            }
        }
    }

    private async Task PauseAsync(CancellationToken requestToken, CancellationToken callerToken)
    {
        try
        {
            await Task.Delay(s_roundPause, _time, requestToken);
        }
        catch (OperationCanceledException e) when (!callerToken.IsCancellationRequested)
        {
            throw new ApiUnavailableException("Timed out waiting for an API server", e);
        }
    }

    public static HttpRequestMessage Message(ApiClientOptions options, Uri endpoint, ApiRequest request, AuthenticationHeaderValue? authorization, string userAgent)
    {
        var prefix = endpoint.GetLeftPart(UriPartial.Path).TrimEnd('/');
        var message = new HttpRequestMessage(request.Method, prefix + request.PathAndQuery)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionOrLower,
        };
        message.Headers.TryAddWithoutValidation("User-Agent", userAgent);
        message.Headers.TryAddWithoutValidation("Accept", request.Accept ?? "application/json");
        message.Headers.Authorization = authorization;
        if (options.TlsServerName is { } serverName)
        {
            // SocketsHttpHandler takes the name for SNI and verification from this header, and ignores SslOptions.TargetHost.
            message.Headers.TryAddWithoutValidation("Host", serverName);
        }

        foreach (var (name, value) in options.Impersonation)
        {
            message.Headers.TryAddWithoutValidation(name, value);
        }

        if (request.Term is { } term)
        {
            message.Headers.TryAddWithoutValidation(LeaseTerm.Header, term);
        }

        if (request.Body is { } body)
        {
            message.Content = new ReadOnlyMemoryContent(body);
            message.Content.Headers.TryAddWithoutValidation("Content-Type", request.ContentType ?? "application/json");
        }

        return message;
    }

    public static bool IsUnconfirmed(HttpResponseMessage response) =>
        response.Headers.NonValidated.TryGetValues("Warning", out var warnings) && warnings.Any(w => w.Contains(StaleRead.Text, StringComparison.Ordinal));

    private TimeSpan? RetryAfter(HttpResponseMessage response)
    {
        if (response.StatusCode is not (HttpStatusCode.TooManyRequests or HttpStatusCode.ServiceUnavailable)
            || response.Headers.RetryAfter is not { } header)
        {
            return null;
        }

        var wait = header.Delta ?? (header.Date - _time.GetUtcNow()) ?? TimeSpan.Zero;
        return wait < TimeSpan.Zero ? TimeSpan.Zero : wait > s_maxRetryAfter ? s_maxRetryAfter : wait;
    }

    private static bool IsTransportFailure(Exception e) => e is HttpRequestException or IOException or OperationCanceledException;

    /// <summary>Whether no byte of the request can have left: there was no connection.</summary>
    public static bool IsConnectFailure(Exception e) => e switch
    {
        HttpRequestException http => http.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
            or HttpRequestError.SecureConnectionError or HttpRequestError.ProxyTunnelError or HttpRequestError.VersionNegotiationError,
        OperationCanceledException { InnerException: TimeoutException } => true, // SocketsHttpHandler.ConnectTimeout
        _ => false,
    };
}
