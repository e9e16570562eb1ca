using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Scheduling;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Serving;

/// <summary>The way of a request: listener, match, filters, backend, and the line in the log.</summary>
/// <param name="backends">Connections to all targets.</param>
/// <param name="unrouted">Counts the requests that no rule takes.</param>
/// <param name="log">Gets a line for each.</param>
/// <param name="time">Clock of timeouts.</param>
internal sealed class RequestHandler(HttpMessageHandler backends, RouteMeter unrouted, AccessLog log, TimeProvider time)
{
    private const int ClientHasLeft = 499;

    private static readonly Location s_toHttps = new("https", null, null, null, null, StatusCodes.Status308PermanentRedirect);

    // How long nothing may pass in either direction; by HTTP/2 or not, and by whether long silence is to be expected.
    private static readonly ForwarderRequestConfig[] s_configs =
    [
        Config(HttpVersion.Version11, RequestLimits.IdleMinutes), Config(HttpVersion.Version11, 24 * 60),
        Config(HttpVersion.Version20, RequestLimits.IdleMinutes), Config(HttpVersion.Version20, 24 * 60),
    ];

    // Its log would have a stack trace for each failed request, at any client's wish: the access log has the failure.
    private readonly Lazy<IHttpForwarder> _forwarder = new(() => new ServiceCollection()
        .AddSingleton<ILoggerFactory>(NullLoggerFactory.Instance).AddLogging().AddHttpForwarder().BuildServiceProvider().GetRequiredService<IHttpForwarder>());

    private readonly Mirroring _mirroring = new(backends, time);
    private volatile bool _isDraining;

    /// <summary>From now on every answer asks its client to connect anew, which leads to another replica.</summary>
    public void Drain() => _isDraining = true;

    /// <param name="http">The request.</param>
    /// <param name="door">By which it came.</param>
    /// <param name="altSvc">Where clients find HTTP/3; null if nowhere.</param>
    public async Task HandleAsync(HttpContext http, Door door, string? altSvc)
    {
        var began = time.GetTimestamp();
        var exchange = new Exchange(door, http.Connection.RemoteIpAddress, http.Request.Headers.Host.ToString());
        if (_isDraining)
        {
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }

        if (altSvc is not null && door.OffersHttp3(exchange.HostName))
        {
            http.Response.Headers.AltSvc = altSvc;
        }

        if (door.HasPatternsFor(exchange.HostName))
        {
            await PollingThreads.LeaveAsync();
        }

        int status;
        try
        {
            var refusal = Route(http, exchange);
            status = door.Challenges is { } challenges && challenges.Covers(exchange)
                ? await challenges.AnswerAsync(http.Response, exchange)
                : refusal ?? await AdmitAsync(http, exchange) ?? Filter(http, exchange) ?? await ForwardAsync(http, exchange, began);
        }
        catch (RegexMatchTimeoutException)
        {
            status = StatusCodes.Status503ServiceUnavailable;
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            status = ClientHasLeft;
        }

        if (!http.Response.HasStarted)
        {
            http.Response.StatusCode = status;
        }

        var took = time.GetElapsedTime(began);
        (exchange.Match?.Rule.Meter ?? unrouted).Count(status, took);
        exchange.Match?.Rule.Meter.Health?.Count(exchange.HasFailed || ServerErrors.IsError(status), exchange.Backend?.Upstream?.Service);
        log.Add(exchange, http.Request, status, took);
    }

    private static ForwarderRequestConfig Config(Version version, int minutes) =>
        new() { Version = version, VersionPolicy = HttpVersionPolicy.RequestVersionExact, ActivityTimeout = TimeSpan.FromMinutes(minutes) };

    /// <summary>Finds the match; returns a status if there is none.</summary>
    private static int? Route(HttpContext http, Exchange exchange)
    {
        var request = http.Request;
        var raw = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        var rawPath = !raw.StartsWith('/') ? request.Path.ToUriComponent() : raw.IndexOf('?', StringComparison.Ordinal) is >= 0 and var mark ? raw[..mark] : raw;
        exchange.Query = request.QueryString.Value ?? "";
        if (!RequestPath.TryParse(rawPath, out var path) || !RequestPath.IsPrintable(exchange.Query))
        {
            return StatusCodes.Status400BadRequest;
        }

        exchange.Path = path;
        var host = exchange.HostName;
        if (exchange.Door.Listeners.Find(host) is not { } listener)
        {
            return StatusCodes.Status404NotFound;
        }

        // Browsers use one connection for all names of its certificate: this tells them to make another.
        if (exchange.Door.IsTls && Http3.ServerNameOf(http) is { } name && exchange.Door.Listeners.Find(name) != listener)
        {
            return StatusCodes.Status421MisdirectedRequest;
        }

        ForwardedHeaders.Replace(request.Headers, exchange);

        // A web socket is a GET, in whichever version of HTTP. And backends get "delete" as DELETE.
        var isWebSocket = HttpMethods.IsConnect(request.Method) && http.Features.Get<IHttpExtendedConnectFeature>()?.IsExtendedConnect == true;
        var method = isWebSocket ? HttpMethods.Get : HttpMethods.GetCanonicalizedValue(request.Method);
        if (HttpMethods.IsConnect(method) || Door.Match(listener, host, request, method, path, loosely: false) is not { } match)
        {
            return StatusCodes.Status404NotFound;
        }

        // "/admin%2Fusers" must not get by the rule for "/admin" to a backend that takes it for "/admin/users".
        if (path.Loose != path.Text && Door.Match(listener, host, request, method, path, loosely: true) is { } other && other.Rule != match.Rule)
        {
            return StatusCodes.Status400BadRequest;
        }

        (exchange.Match, exchange.Method) = (match, method);
        exchange.CanHaveBody = http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false;
        return null;
    }

    /// <summary>Returns a status if the client may not use the rule, or not on this connection.</summary>
    private static ValueTask<int?> AdmitAsync(HttpContext http, Exchange exchange) => exchange.Match!.Rule switch
    {
        { RequiresHttps: true } when !exchange.IsHttps => new(Redirect(http, exchange, s_toHttps)),
        { Tunnel: not TunnelMode.None } => new(StatusCodes.Status421MisdirectedRequest),
        { Guard: not null } rule => GuardAsync(http, exchange, rule),
        _ => default,
    };

    private static async ValueTask<int?> GuardAsync(HttpContext http, Exchange exchange, Rule rule)
    {
        var isPreflight = rule.Filters.Cors?.IsPreflight(http.Request) == true;
        var status = await rule.Guard!.CheckAsync(http, exchange, needsLogin: !isPreflight && rule.Filters.Redirect is null);

        // An external login returns on a polling thread, and rewrites and canaries match their patterns after it.
        if (exchange.Match!.HasPatterns)
        {
            await PollingThreads.LeaveAsync();
        }

        if (status is not null)
        {
            exchange.FilterAnswer(http);
        }

        return status;
    }

    // Kestrel counts a body of unknown length while it is forwarded.
    private static bool TryLimitBody(HttpContext http, long maxBytes)
    {
        if (!HttpMethods.IsConnect(http.Request.Method) && http.Request.ContentLength is null
            && http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = maxBytes;
        }

        return (http.Request.ContentLength ?? 0) <= maxBytes;
    }

    private static bool IsTooLarge(Exception? error) => error is BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge }
        || (error is AggregateException several && several.InnerExceptions.Any(IsTooLarge));

    /// <summary>Chooses the backend and makes the request what that is to get; returns a status if it gets none.</summary>
    private static int? Filter(HttpContext http, Exchange exchange)
    {
        var (match, headers) = (exchange.Match!, http.Request.Headers);
        if (match.Rule.MaxBodyBytes is { } maxBytes && !TryLimitBody(http, maxBytes))
        {
            exchange.FilterAnswer(http);
            return StatusCodes.Status413PayloadTooLarge;
        }

        var session = match.Rule.Session?.Read(http.Request);
        exchange.Backend = match.Rule.Choose();
        if (match.Rule.Canary is { } canary && canary.Takes(http.Request, exchange.Backend, session))
        {
            exchange.Backend = canary.Backend;
        }

        var (ofRule, ofBackend) = (match.Rule.Filters, exchange.Backend?.Filters ?? Filters.None);
        var via = ForwardedHeaders.Via(headers.Via);
        int? status = (ofBackend.Cors ?? ofRule.Cors)?.IsPreflight(http.Request) == true ? StatusCodes.Status204NoContent
            : (ofRule.Redirect ?? ofBackend.Redirect) is { } redirect ? Redirect(http, exchange, redirect)
            : exchange.Backend?.Upstream is null ? match.Rule.WithoutBackend
            : via is null ? StatusCodes.Status508LoopDetected
            : (exchange.Target = ChooseTarget(http, exchange, exchange.Backend.Upstream, session)) is null ? StatusCodes.Status503ServiceUnavailable
            : null;
        if (status is not null)
        {
            exchange.FilterAnswer(http);
            return status;
        }

        ofRule.Request?.Apply(headers, inOneLine: true);
        ofBackend.Request?.Apply(headers, inOneLine: true);
        headers.Via = via;
        var rewrite = ofBackend.Rewrite ?? ofRule.Rewrite;
        exchange.SentPath = rewrite?.PathOf(exchange.Path.Text, match) ?? exchange.Path.Text;
        if (rewrite?.Host is { } host)
        {
            headers.Host = host;
        }

        return rewrite?.Template is { } template && !Templates.TryRewrite(template, exchange) ? StatusCodes.Status400BadRequest : null;
    }

    private static bool IsUpgrade(HttpRequest request) => request.Headers.Upgrade.Count > 0 || HttpMethods.IsConnect(request.Method);

    private static Target? ChooseTarget(HttpContext http, Exchange exchange, Upstream upstream, string? session)
    {
        var pinned = upstream.Find(session);
        exchange.IsPinned = pinned is not null;
        exchange.Kind = RequestKind.Of(exchange.Method, exchange.Path.Text, exchange.Query);
        exchange.Session = pinned is null ? 0 : HashCode.Combine(exchange.ClientAddress, session, http.Request.Headers.UserAgent.ToString());
        return pinned is null ? upstream.PickFor(exchange) : upstream.PickForSession(exchange, pinned);
    }

    private static int Redirect(HttpContext http, Exchange exchange, Location to)
    {
        if (to.Template is { } template)
        {
            http.Response.Headers.Location = to.KeepsQuery ? Templates.ExpandWithQuery(template, exchange) : Templates.ExpandUrl(template, exchange);
            return to.Status;
        }

        var scheme = to.Scheme ?? exchange.Scheme;
        var usual = scheme == "https" ? 443 : 80;
        var port = to.Port ?? (to.Scheme is null ? exchange.Port : usual);
        var portText = port == usual ? "" : string.Create(CultureInfo.InvariantCulture, $":{port}");
        http.Response.Headers.Location = $"{scheme}://{to.Host ?? exchange.HostName.ToString()}{portText}{to.PathOf(exchange.Path.Text, exchange.Match!)}{exchange.Query}";
        return to.Status;
    }

    // For reads before the forwarder, which has its own idle timeout, takes over.
    private async Task<T> WithIdleTimeoutAsync<T>(Func<CancellationToken, ValueTask<T>> read, CancellationToken cancellationToken)
    {
        using var idle = new CancellationTokenSource(RequestLimits.IdleTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(idle.Token, cancellationToken);
        return await read(either.Token);
    }

    private Task<bool> AwaitBodyAsync(HttpContext http, CancellationToken cancellationToken) => WithIdleTimeoutAsync(async idle => await Http3.AwaitBodyAsync(http, idle), cancellationToken);

    private async Task ReadToEndAsync(KeptBody body, CancellationToken cancellationToken)
    {
        var buffer = new byte[4096];
        while (await WithIdleTimeoutAsync(idle => body.ReadAsync(buffer, idle), cancellationToken) > 0)
        {
            // The stream keeps what is read.
        }
    }

    private ValueTask<ForwarderError> SendAsync(HttpContext http, Exchange exchange, Tries tries, ForwarderRequestConfig config, CancellationToken deadline) =>
        _forwarder.Value.SendAsync(http, exchange.Target!.Origin, tries, config, exchange, deadline);

    private async ValueTask<int> ForwardAsync(HttpContext http, Exchange exchange, long began)
    {
        var (rule, backend) = (exchange.Match!.Rule, exchange.Backend!);
        using var deadline = (rule.Timeout ?? rule.BackendTimeout) is null ? null : new CancellationTokenSource(rule.Timeout ?? Timeout.InfiniteTimeSpan, time);
        var token = deadline?.Token ?? default;
        var hasBody = exchange.CanHaveBody;
        var hasMirrors = rule.Filters.Mirrors.Length + backend.Filters.Mirrors.Length > 0;
        try
        {
            if (!backend.Upstream!.Enter())
            {
                return StatusCodes.Status503ServiceUnavailable;
            }

            hasBody = hasBody && (!Http3.MayBeEmpty(http.Request) || await AwaitBodyAsync(http, token));

            // Only what says that it is small is waited for: a stream may wait for its answer.
            var readsFirst = hasBody && rule.Retry is { Attempts: > 0 } && http.Request.ContentLength <= KeptBody.MaxBytes;
            var kept = readsFirst || (hasBody && hasMirrors) ? new KeptBody(http.Request.Body) : null;
            if (kept is not null)
            {
                http.Request.Body = kept;
                await (readsFirst ? ReadToEndAsync(kept, token) : Task.CompletedTask);
            }

            if (hasMirrors && !hasBody)
            {
                await _mirroring.CopyAsync(http, exchange, ReadOnlyMemory<byte>.Empty);
            }

            var isPatient = rule.IsPatient || exchange.Match.Grpc is not null || IsUpgrade(http.Request);
            exchange.Upload = hasBody ? http.Features.Get<IHttpRequestTrailersFeature>() : null;
            using var tries = new Tries(backend.Handler ?? backends, exchange, time) { HasBody = hasBody, Body = kept?.Whole, Deadline = deadline, Began = began };
            var config = s_configs[(backend.IsHttp2 ? 2 : 0) + (isPatient ? 1 : 0)];
            config = rule.IdleTimeout is { } idle ? config with { ActivityTimeout = idle } : config;
            var error = await SendAsync(http, exchange, tries, config, token);

            // The idle timeout ends the forwarder's whole exchange, so this retry needs a new one.
            if (error == ForwarderError.RequestTimedOut && tries.TryMoveAfterIdleTimeout())
            {
                http.Response.StatusCode = StatusCodes.Status200OK;
                error = await SendAsync(http, exchange, tries, config, token);
            }

            if (!tries.HasResponse && !http.Response.HasStarted)
            {
                exchange.FilterAnswer(http);
            }

            tries.Finish(error);
            if (hasMirrors && hasBody)
            {
                await _mirroring.CopyAsync(http, exchange, kept!.Whole);
            }

            if (error != ForwarderError.None && IsTooLarge(http.Features.Get<IForwarderErrorFeature>()?.Exception))
            {
                return StatusCodes.Status413PayloadTooLarge;
            }

            return error == ForwarderError.None || http.Response.HasStarted ? http.Response.StatusCode
                : http.RequestAborted.IsCancellationRequested ? ClientHasLeft
                : tries.HasTimedOut || token.IsCancellationRequested ? StatusCodes.Status504GatewayTimeout
                : http.Response.StatusCode;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The body that was waited for did not come.
            return e is OperationCanceledException && !http.RequestAborted.IsCancellationRequested ? StatusCodes.Status408RequestTimeout : StatusCodes.Status400BadRequest;
        }
        finally
        {
            backend.Upstream!.Leave();
        }
    }
}
