using System.Net.Security;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Connect;

/// <summary>Where <c>pods/proxy</c> and <c>services/proxy</c> lead: names are <c>[SCHEME:]NAME[:PORT]</c>.</summary>
internal sealed class ProxyTarget(IResourceReader reader, ReachableAddresses addresses, Random random)
{
    private readonly Lock _lock = new();

    /// <summary>A handler for connections into the pod network; serving certificates there are nobody's business, as in Kubernetes.</summary>
    public static SocketsHttpHandler CreateHandler()
    {
        var handler = KubeletTransport.PlainHandler();
#pragma warning disable CA5359 // Pods serve under certificates of their own making; the user asked for this very pod.
        handler.SslOptions = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = OfflineChain.TrustingNone(),
            RemoteCertificateValidationCallback = static (_, _, _, _) => true,
        };
#pragma warning restore CA5359
        return handler;
    }

    /// <summary>The pod's own address.</summary>
    public async Task<ConnectTarget> OfPodAsync(HttpContext http, RequestInfo info)
    {
        var (scheme, name, port) = Split(info.Name, "pod");
        var cached = await CachedLookup.FindAsync(reader, "", "pods", info.Namespace, name, http.RequestAborted)
            ?? throw new ApiStatusException(ApiStatus.NotFound(new GroupResource("", "pods"), name));
        var pod = ModelJson.Read<Pod>(cached.Json.Span);
        var number = port.Length > 0 ? Number(port, info.Name, "pod")
            : (pod.Spec?.Containers ?? []).SelectMany(c => c.Ports ?? []).FirstOrDefault()?.ContainerPortValue ?? (scheme == "https" ? 443 : 80);
        return pod.Status?.PodIP is { Length: > 0 } address
            ? new ConnectTarget(scheme, addresses.Demand(address, number))
            : throw new ApiStatusException(ApiStatus.BadRequest("address not allowed"));
    }

    /// <summary>One of the service's ready endpoints, by chance.</summary>
    public ConnectTarget OfService(RequestInfo info)
    {
        var (scheme, name, port) = Split(info.Name, "service");
        var cached = reader.Get("", "services", info.Namespace, name) ?? throw new ApiStatusException(ApiStatus.NotFound(new GroupResource("", "services"), name));
        var service = ModelJson.Read<Service>(cached.Json.Span);
        var ports = service.Spec?.Ports ?? [];
        var chosen = port.Length == 0 && ports.Count == 1 ? ports[0] : ports.Find(p => p.Name == port || p.Port == ReachableAddresses.PortOf(port));
        if (chosen is null)
        {
            throw new ApiStatusException(ApiStatus.ServiceUnavailable($"no service port \"{port}\" found for service \"{name}\"", retryAfterSeconds: 0));
        }

        var endpoints = ReadyEndpoints.Of(reader, service, chosen);
        if (endpoints.Count == 0)
        {
            throw new ApiStatusException(ApiStatus.ServiceUnavailable($"no endpoints available for service \"{name}\"", retryAfterSeconds: 0));
        }

        int choice;
        lock (_lock)
        {
            choice = random.Next(endpoints.Count);
        }

        return new ConnectTarget(scheme, addresses.Demand(endpoints[choice].Address, endpoints[choice].Port));
    }

    /// <summary>A node's kubelet, or another port of the node, where this server is nobody.</summary>
    public (ConnectTarget Target, bool IsKubelet) OfNode(RequestInfo info, KubeletEndpoint kubelets)
    {
        var (scheme, name, port) = Split(info.Name, "node");
        var kubelet = kubelets.Of(name);
        var number = port.Length > 0 ? Number(port, info.Name, "node") : kubelet.Endpoint.Port;
        return number == kubelet.Endpoint.Port
            ? (kubelet, true)
            : (new ConnectTarget(scheme, addresses.Demand(kubelet.Endpoint.Address.ToString(), number)), false);
    }

    private static (string Scheme, string Name, string Port) Split(string text, string kind) => text.Split(':') switch
    {
        [{ Length: > 0 } name] => ("http", name, ""),
        [{ Length: > 0 } name, var port] => ("http", name, port),
        ["https", { Length: > 0 } name, var port] => ("https", name, port),
        ["http" or "", { Length: > 0 } name, var port] => ("http", name, port),
        _ => throw Invalid(text, kind),
    };

    private static int Number(string port, string text, string kind) => ReachableAddresses.PortOf(port) is > 0 and var number ? number : throw Invalid(text, kind);

    private static ApiStatusException Invalid(string text, string kind) => new(ApiStatus.BadRequest($"invalid {kind} request \"{text}\""));
}
