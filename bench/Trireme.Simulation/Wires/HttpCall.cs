using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using Trireme.Api;
using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Wires;

/// <summary>One request and its answer, as the client has them; <see cref="ServerEnd"/> is the same in the server's process.</summary>
internal sealed class HttpCall(Process client, Connection connection)
{
    private readonly TaskCompletionSource<HttpResponseMessage> _head = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Pipe _body = new(new PipeOptions(pauseWriterThreshold: 0, resumeWriterThreshold: 0, useSynchronizationContext: false));
    private CancellationTokenRegistration _gone;
    private bool _hasEnded;

    public async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, RequestDelegate pipeline, CancellationToken cancellationToken)
    {
        var (url, body) = (request.RequestUri!, request.Content is { } content ? await content.ReadAsByteArrayAsync(cancellationToken) : []);
        var sent = new HttpRequestFeature
        {
            Protocol = HttpProtocol.Http2,
            Scheme = url.Scheme,
            Method = request.Method.Method,
            Path = PathString.FromUriComponent(url).Value!,
            QueryString = url.Query,
            RawTarget = url.PathAndQuery,
            Body = new MemoryStream(body),
            Headers = { Host = url.Host, ContentLength = body.Length },
        };
        foreach (var (name, values) in request.Headers.NonValidated.Concat(request.Content?.Headers.NonValidated ?? default))
        {
            sent.Headers[name] = values.ToString();
        }

        if (client.World.Planted == PlantedBug.Unfenced)
        {
            sent.Headers.Remove(LeaseTerm.Header);
        }

        var server = new ServerEnd(this, connection, $"{sent.Method} {sent.RawTarget} of {client.Name}");
        _gone = connection.GoneAtClient.Register(() => End(isWhole: false));
        connection.ToServer(() => _ = server.ServeAsync(sent, pipeline));
        try
        {
            var response = await _head.Task.WaitAsync(cancellationToken);
            response.Content = new Content(_body.Reader.AsStream(), Leave);
            return response;
        }
        catch (OperationCanceledException)
        {
            Leave();
            throw;
        }

        void Leave()
        {
            if (!_hasEnded)
            {
                End(isWhole: false);
                connection.ToServer(server.Cancel);
            }
        }
    }

    private void Begin(int code, KeyValuePair<string, StringValues>[] headers)
    {
        var response = new HttpResponseMessage((HttpStatusCode)code);
        foreach (var (name, values) in headers)
        {
            response.Headers.TryAddWithoutValidation(name, values.ToArray());
        }

        _head.TrySetResult(response);
    }

    private void Take(byte[] bytes)
    {
        if (!_hasEnded)
        {
            // Never has to wait: the pipe has no limit.
            _ = _body.Writer.WriteAsync(bytes);
        }
    }

    private void End(bool isWhole)
    {
        _hasEnded = true;
        _gone.Unregister();
        if (!_head.Task.IsCompleted)
        {
            _head.SetException(new HttpRequestException(HttpRequestError.ResponseEnded, "the connection is gone"));
        }

        _body.Writer.Complete(isWhole ? null : new IOException("the answer broke off"));
    }

    private sealed class Content(Stream body, Action leave) : StreamContent(body)
    {
        protected override void Dispose(bool disposing)
        {
            leave();
            base.Dispose(disposing);
        }
    }

    private sealed class ServerEnd(HttpCall call, Connection connection, string title) : HttpResponseFeature, IHttpResponseBodyFeature, IHttpRequestLifetimeFeature
    {
        private readonly CancellationTokenSource _aborted = new();
        private readonly World _world = connection.Server.World;
        private bool _hasStarted;

        public override bool HasStarted => _hasStarted;

        public CancellationToken RequestAborted { get; set; }

        public PipeWriter Writer => field ??= new Flushes(Send);

        public Stream Stream => field ??= Writer.AsStream();

        public async Task ServeAsync(HttpRequestFeature request, RequestDelegate pipeline)
        {
            RequestAborted = _aborted.Token;
            using var gone = connection.GoneAtServer.Register(Cancel);
            var features = new FeatureCollection();
            features.Set<IHttpRequestFeature>(request);
            features.Set<IHttpResponseFeature>(this);
            features.Set<IHttpResponseBodyFeature>(this);
            features.Set<IHttpRequestLifetimeFeature>(this);
            try
            {
                await pipeline(new DefaultHttpContext(features));
                await CompleteAsync();
            }
            catch (OperationCanceledException) when (_aborted.IsCancellationRequested)
            {
                // Nobody waits for it.
            }
            catch (Exception e)
            {
                _world.Fail($"{title} threw {e}");
            }

            var isWhole = !_aborted.IsCancellationRequested;
            connection.ToClient(() => call.End(isWhole));
        }

        // As Kestrel does it: what listens to the token runs on the thread pool.
        public void Cancel() => _ = _aborted.CancelAsync();

        public void Abort()
        {
            Cancel();
            connection.ToClient(() => call.End(isWhole: false));
        }

        public void DisableBuffering()
        {
            // There is none.
        }

        public Task StartAsync(CancellationToken cancellationToken = default) => Writer.FlushAsync(cancellationToken).AsTask();

        public Task CompleteAsync() => StartAsync();

        public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) => throw new NotSupportedException();

        /// <summary>False when the client is known to be gone.</summary>
        private bool Send(byte[] bytes)
        {
            if (_aborted.IsCancellationRequested)
            {
                return false;
            }

            if (!_hasStarted)
            {
                _hasStarted = true;
                var (code, headers) = (StatusCode, Headers.ToArray());
                _world.Tell($"{title}: {code}");
                connection.ToClient(() => call.Begin(code, headers));
            }

            if (bytes.Length > 0)
            {
                _world.Trace.Add(bytes);
                connection.ToClient(() => call.Take(bytes));
            }

            return true;
        }
    }

    /// <summary>Hands on what was written, at each flush.</summary>
    private sealed class Flushes(Func<byte[], bool> send) : PipeWriter
    {
        private readonly ArrayBufferWriter<byte> _written = new();

        public override bool CanGetUnflushedBytes => true;

        public override long UnflushedBytes => _written.WrittenCount;

        public override void Advance(int bytes) => _written.Advance(bytes);

        public override Memory<byte> GetMemory(int sizeHint = 0) => _written.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => _written.GetSpan(sizeHint);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var isRead = send(_written.WrittenSpan.ToArray());
            _written.ResetWrittenCount();
            return new(new FlushResult(isCanceled: false, isCompleted: !isRead));
        }

        public override void CancelPendingFlush()
        {
            // No flush ever waits.
        }

        public override void Complete(Exception? exception = null)
        {
            // The answer ends when the pipeline returns.
        }
    }
}
