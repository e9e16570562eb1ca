using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Trireme.ApiServer.Pipeline;
using Trireme.Simulation.Engine;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.Simulation.Wires;

/// <summary>HTTP over the simulated network: what stands in for Kestrel at one end, and for <see cref="SocketsHttpHandler"/> at the other.</summary>
internal sealed class HttpWire(Network network)
{
    private static readonly IHttpForwarder s_forwarder = new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider().GetRequiredService<IHttpForwarder>();

    private readonly Network _network = network;
    private readonly Dictionary<Process, RequestDelegate> _pipelines = [];

    /// <summary>Makes what all runs share, so that the first does nothing that later ones do not.</summary>
    public static void Prepare() => GC.KeepAlive(s_forwarder);

    public IListener ListenerOf(Process server) => new Listener(this, server);

    public HttpMessageHandler HandlerOf(Process client) => new Handler(this, client);

    private sealed class Listener(HttpWire wire, Process server) : IListener
    {
        public IHttpForwarder Forwarder => s_forwarder;

        public Task<int> StartAsync(RequestDelegate pipeline, CancellationToken cancellationToken)
        {
            (wire._pipelines[server], wire._network.Listening[server.Name]) = (pipeline, server);
            return Task.FromResult(Api.Ports.ApiServer);
        }

        public Task StopAsync(CancellationToken grace)
        {
            wire._network.Listening.Remove(server.Name);
            return Task.CompletedTask;
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }

    private sealed class Handler(HttpWire wire, Process client) : HttpMessageHandler
    {
        private readonly Dictionary<string, Line> _lines = [];

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var host = request.RequestUri!.Host;
            var line = _lines.GetValueOrDefault(host) ?? (_lines[host] = new Line(wire._network, client, host));
            var connection = await line.ConnectAsync(cancellationToken) ?? throw new HttpRequestException(HttpRequestError.ConnectionError, $"{host} cannot be reached");
            return await new HttpCall(client, connection).SendAsync(request, wire._pipelines[connection.Server], cancellationToken);
        }

        protected override void Dispose(bool disposing)
        {
            foreach (var line in _lines.Values)
            {
                line.Close();
            }

            base.Dispose(disposing);
        }
    }
}
