using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Proxy.Resets;

/// <summary>Decides whose connections may be reset, and records resets. Services are named as <c>default/web</c>.</summary>
internal sealed class ResetPolicy(
    ProxyOptions options,
    IApiClient client,
    IInformerFactory informers,
    SwitchWatch switches,
    IEventRecorder events,
    TimeProvider time
)
{
    private static readonly TimeSpan s_lookupTimeout = TimeSpan.FromSeconds(2.5);

    private readonly IIndexer<Service> _services = informers.For<Service>().Indexer;
    private readonly IIndexer<Node> _nodes = informers.For<Node>().Indexer;

    /// <summary>Whether Trireme keeps the Service's endpoints, and removes one only when it has stopped or hangs.</summary>
    public static bool IsBuiltIn(string service) => service is "default/kubernetes" or "kube-system/trireme-ingress";

    public bool Covers(string service) => IsBuiltIn(service) || switches.IsOn(FailoverSwitch.ConnectionResets);

    /// <summary>Whether a pod may still run at the address. A NetworkPolicy can hide it from this node's probe.</summary>
    public async Task<bool> MayBeRunningAsync(string service, IPAddress backend, CancellationToken cancellationToken)
    {
        // The API selects pods only by their first address.
        var isFirstAddress = options.ClusterCidr.First.Contains(backend);
        var query = new ListOptions
        {
            FieldSelector = isFirstAddress ? $"status.podIP={backend}" : null,
            ResourceVersion = "0",
        };
        using var deadline = new CancellationTokenSource(s_lookupTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            var pods = await client.ListAsync<Pod>(service.Split('/')[0], query, either.Token);
            return pods.Items.Exists(pod => RunsAt(pod, backend.ToString()));
        }
        catch (Exception error) when (ExpectedFailure.Is(error) || error is OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return true;
        }
    }

    /// <summary>Counts the established connections. The clients of half-open ones notice nothing.</summary>
    public void Record(IEnumerable<TcpFlow> flows, Func<TcpFlow, string?> serviceOf)
    {
        foreach (var reset in flows.Where(flow => flow.IsEstablished).GroupBy(serviceOf))
        {
            if (reset.Key?.Split('/') is [var space, var name] && _services.Get(space, name) is { } service)
            {
                var message = $"Node {options.NodeName} reset {reset.Count()} of its connections to dead backends";
                events.Event(service, "Normal", "ConnectionsReset", message);
            }
        }
    }

    private bool RunsAt(Pod pod, string address) =>
        !pod.IsTerminal()
        && (pod.Status?.PodIP == address || pod.Status?.PodIPs?.Exists(entry => entry.Ip == address) == true)
        && _nodes.Get(null, pod.Spec?.NodeName ?? "")?.Readiness() is "True" or "False";
}
