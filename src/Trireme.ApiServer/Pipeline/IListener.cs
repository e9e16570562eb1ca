using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Pipeline;

/// <summary>What brings requests to the pipeline: Kestrel, or the network of the simulation.</summary>
internal interface IListener : IAsyncDisposable
{
    /// <summary>Passes its requests on to other servers.</summary>
    IHttpForwarder Forwarder { get; }

    /// <summary>Takes requests from now on, and returns the port.</summary>
    /// <exception cref="Component.Lifetime.AddressUnavailableException">An address cannot be bound.</exception>
    Task<int> StartAsync(RequestDelegate pipeline, CancellationToken cancellationToken);

    /// <summary>Takes no more; those that run may finish until <paramref name="grace"/> is cancelled.</summary>
    Task StopAsync(CancellationToken grace);
}
