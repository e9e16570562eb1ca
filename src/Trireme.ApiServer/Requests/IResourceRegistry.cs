using Microsoft.AspNetCore.Http;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Requests;

/// <summary>
/// Everything behind the pipeline: handlers, admission and watch caches over the store. The host is given one
/// (class <c>ResourceRegistry</c> in folder Registry) and runs it.
/// </summary>
/// <remarks>Resource versions, caches and observers work from construction on; they are filled once <see cref="RunAsync"/> runs.</remarks>
public interface IResourceRegistry : IResourceRequestHandler, IResourceReader
{
    /// <summary>Fills the caches and keeps them current until cancelled; survives every outage of the store by backing off.</summary>
    Task RunAsync(CancellationToken cancellationToken);

    /// <summary>Asks webhooks and policies about an exec, an attach, a port-forward or a proxy.</summary>
    /// <exception cref="ApiStatusException">One refuses.</exception>
    Task AdmitConnectAsync(HttpContext http, RequestInfo info, UserInfo user);

    /// <summary>Answers a request for the copies of deleted objects.</summary>
    Task HandleTrashAsync(HttpContext http, RequestInfo info, UserInfo user);

    /// <summary>Resources (<c>pods</c>, <c>deployments.apps</c>) whose cache was not filled yet; empty when the server can answer everything.</summary>
    IReadOnlyList<string> UnsyncedResources { get; }

    /// <summary>Every resource that is served now, in every version, reviews and connect subresources included; discovery is made of it.</summary>
    /// <remarks>Another list object whenever it changes (a CustomResourceDefinition), so that what was made of it can be kept as long as it is the same.</remarks>
    IReadOnlyList<ResourceDefinition> Definitions { get; }

    /// <summary>Time since a committed change arrived from the store, or since the start.</summary>
    TimeSpan SinceLastChange { get; }

    /// <summary>How many objects each resource has.</summary>
    IEnumerable<(string Resource, int Count)> ObjectCounts { get; }

    /// <summary>The objects of a resource that the store has and this server cannot read, as <c>NAMESPACE/NAME</c>. No list has them.</summary>
    IReadOnlyList<string> Unreadable(string group, string resource);
}
