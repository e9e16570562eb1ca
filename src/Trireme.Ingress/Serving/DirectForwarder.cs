using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using Trireme.Ingress.Http1;
using Trireme.Ingress.Routing;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Ingress.Serving;

/// <summary>Forwards plain requests without YARP and .NET's HTTP client, with the same responses and errors.</summary>
internal static class DirectForwarder
{
    private const int Http2InternalError = 2;
    private const int Http2Cancel = 8;

    /// <summary>Formats a request that has no body and is no upgrade. Returns null if it needs YARP.</summary>
    public static byte[]? TryFormat(HttpRequest request, Exchange exchange) =>
        exchange is { Method: "GET" or "HEAD", Backend: { IsHttp2: false, Handler: null } }
            ? RequestHead.TryFormat(exchange.Method, exchange.SentPath + exchange.Query, request.Headers)
            : null;

    public static async ValueTask<ForwarderError> SendAsync(
        HttpContext http,
        Exchange exchange,
        byte[] request,
        Tries tries,
        TimeSpan idleTimeout,
        CancellationToken deadline
    )
    {
        var aborted = http.RequestAborted;
        using var idle = CancellationTokenSource.CreateLinkedTokenSource(aborted, deadline);
        using var sender = new DirectSender(request, isHead: exchange.Method == "HEAD");
        var blame = ForwarderError.Request;
        try
        {
            idle.CancelAfter(idleTimeout);
            await tries.RunAsync(sender, idle.Token);
            var (connection, body) = (sender.Connection!, sender.Body!);

            blame = ForwarderError.ResponseHeaders;
            CopyHead(connection.Head, body.Framing, http);
            exchange.AcceptResponse(http);
            while (!body.IsComplete)
            {
                blame = ForwarderError.ResponseBodyDestination;
                var content = body.Decode(connection.Input);
                idle.CancelAfter(idleTimeout);
                if (!content.IsEmpty)
                {
                    blame = ForwarderError.ResponseBodyClient;
                    await http.Response.BodyWriter.WriteAsync(content, idle.Token);
                }
                else if (!body.IsComplete)
                {
                    var count = await connection.ReceiveAsync(idle.Token);
                    connection.Input.Commit(count);
                    if (count == 0)
                    {
                        body.EndWithConnection();
                    }
                }
            }

            if (body.Trailers is { } trailers && http.Response.SupportsTrailers())
            {
                trailers.RemoveAll(trailer => trailer.IsHopByHop || HeaderSyntax.NotTrailers.Contains(trailer.Name));
                Append(trailers, http.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers);
            }

            return ForwarderError.None;
        }
        catch (Exception e)
            when (e is HttpRequestException or IOException or OperationCanceledException or InvalidOperationException)
        {
            var isCanceled = aborted.IsCancellationRequested || deadline.IsCancellationRequested;
            var error = blame switch
            {
                ForwarderError.Request when isCanceled => ForwarderError.RequestCanceled,
                ForwarderError.Request when e is OperationCanceledException => ForwarderError.RequestTimedOut,
                not ForwarderError.ResponseHeaders when isCanceled => ForwarderError.ResponseBodyCanceled,
                _ => blame,
            };
            Fail(http, error, tries.HasResponse);
            return error;
        }
    }

    /// <exception cref="InvalidOperationException">Kestrel refuses a header.</exception>
    private static void CopyHead(ResponseHead head, Framing framing, HttpContext http)
    {
        if (!framing.IsValid)
        {
            throw new HttpIOException(HttpRequestError.InvalidResponse, "The length of the response is unclear");
        }

        http.Response.StatusCode = head.Status;
        if (head.Reason is not null)
        {
            http.Features.GetRequiredFeature<IHttpResponseFeature>().ReasonPhrase = head.Reason;
        }

        var headers = http.Response.Headers;
        List<HeaderField>? repeated = null;
        foreach (var header in head.Fields)
        {
            if (!header.IsHopByHop && !headers.TryAdd(header.Name, header.Value))
            {
                (repeated ??= []).Add(header);
            }
        }

        if (repeated is not null)
        {
            Append(repeated, headers);
        }

        if (framing.HidesLength)
        {
            headers.ContentLength = null;
        }
    }

    // Appending the values one by one would take quadratic time.
    private static void Append(List<HeaderField> fields, IHeaderDictionary headers)
    {
        foreach (var values in fields.GroupBy(h => h.Name, h => h.Value, StringComparer.OrdinalIgnoreCase))
        {
            headers[values.Key] = StringValues.Concat(headers[values.Key], new StringValues(values.ToArray()));
        }

        if (headers.StrictTransportSecurity is { Count: > 1 } policies)
        {
            headers.StrictTransportSecurity = string.Join(", ", policies.ToArray());
        }
    }

    private static void Fail(HttpContext http, ForwarderError error, bool hasResponse)
    {
        if (!http.Response.HasStarted)
        {
            if (hasResponse)
            {
                http.Response.Clear();
            }

            http.Response.StatusCode =
                error == ForwarderError.RequestTimedOut
                    ? StatusCodes.Status504GatewayTimeout
                    : StatusCodes.Status502BadGateway;
        }
        else if (http.Features.Get<IHttpResetFeature>() is { } stream)
        {
            // YARP has the two codes this way round.
            stream.Reset(error == ForwarderError.ResponseBodyCanceled ? Http2InternalError : Http2Cancel);
        }
        else
        {
            http.Abort();
        }
    }
}
