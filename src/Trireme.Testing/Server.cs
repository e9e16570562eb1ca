using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Trireme.Api.Schema;
using Trireme.ApiServer;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Requests;
using Trireme.Component.Metrics;
using Trireme.Storage;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Testing;

/// <summary>One API server, the same as on a machine, whose requests are handed to it.</summary>
internal sealed class Server : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Desk _desk = new();
    private readonly Task _running;
    private readonly Task _ready;

    private Server(ApiServerOptions files, TestClusterOptions options, IRevisionedStore store, TimeProvider time, Func<RequestHandler, RequestHandler> interpose)
    {
        // This store is never away: a process that is busy, or stands in the debugger, must not be given old answers for it.
        var resources = new ResourceRegistryOptions
        {
            OptionalResources = BuiltInResources.SwitchedOn(options.RuntimeConfig), EmulatedVersion = options.Emulated, StorePatience = TimeSpan.FromDays(1),
        };
        Registry = new ResourceRegistry(resources, store, time, options.LoggerFactory);
        var host = new ApiServerHost(files with { EmulatedVersion = options.Emulated }, store, Registry, new MetricsRegistry(), options.LoggerFactory, time)
        {
            Listener = _desk,
            Interpose = next => interpose(Authorized = next),
        };
        (_running, _ready) = (host.RunAsync(_stop.Token), host.Ready);
    }

    public ResourceRegistry Registry { get; }

    /// <summary>What serves a request that is authorized, here or elsewhere.</summary>
    public RequestHandler Authorized { get; private set; } = null!;

    /// <summary>Returns one that is ready.</summary>
    /// <exception cref="TestClusterException">It does not get so.</exception>
    public static async Task<Server> StartAsync(
        ApiServerOptions files, TestClusterOptions options, IRevisionedStore store, TimeProvider time, Func<RequestHandler, RequestHandler> interpose, CancellationToken cancellationToken)
    {
        var server = new Server(files, options, store, time, interpose);
        try
        {
            await Patience.WithAsync("the API server is ready", server._ready.WaitAsync, cancellationToken);
            return server;
        }
        catch
        {
            // If it has failed, this says why.
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Null when it takes no more requests.</summary>
    public Task? TryServe(HttpContext http) => _desk.TryServe(http);

    /// <summary>Ends watches in good order, and gives other requests some seconds.</summary>
    public async ValueTask DisposeAsync()
    {
        _desk.Close();
        await _stop.CancelAsync();
        await _running;
    }

    private sealed class Desk : IListener
    {
        private static readonly Lazy<IHttpForwarder> s_forwarder = new(() => new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider().GetRequiredService<IHttpForwarder>());

        private readonly Lock _lock = new();
        private readonly HashSet<HttpContext> _served = [];
        private readonly TaskCompletionSource _empty = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private RequestDelegate? _pipeline;

        public IHttpForwarder Forwarder => s_forwarder.Value;

        public Task<int> StartAsync(RequestDelegate pipeline, CancellationToken cancellationToken)
        {
            _pipeline = pipeline;
            return Task.FromResult(0);
        }

        public Task? TryServe(HttpContext http)
        {
            RequestDelegate? pipeline;
            lock (_lock)
            {
                if ((pipeline = _pipeline) is null)
                {
                    return null;
                }

                _served.Add(http);
            }

            return ServeAsync(pipeline, http);
        }

        public void Close()
        {
            lock (_lock)
            {
                _pipeline = null;
                NoteEmpty();
            }
        }

        public async Task StopAsync(CancellationToken grace)
        {
            await _empty.Task.WaitAsync(grace).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_lock)
            {
                _served.ToList().ForEach(http => http.Abort());
            }
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;

        private async Task ServeAsync(RequestDelegate pipeline, HttpContext http)
        {
            try
            {
                await pipeline(http);
            }
            finally
            {
                lock (_lock)
                {
                    _served.Remove(http);
                    NoteEmpty();
                }
            }
        }

        private void NoteEmpty()
        {
            if (_pipeline is null && _served.Count == 0)
            {
                _empty.TrySetResult();
            }
        }
    }
}
