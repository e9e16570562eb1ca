using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Balancers;

/// <summary>Tells load balancers outside whether to send to this node, as kube-proxy does: for a service at its <c>healthCheckNodePort</c>, for the node at the proxy's port.</summary>
/// <param name="options">How to run.</param>
/// <param name="informers">Services and nodes.</param>
/// <param name="slices">Endpoints.</param>
/// <param name="isServing">Whether the rules follow the API.</param>
/// <param name="events">Told of ports that are taken.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
internal sealed class BalancerChecks(
    ProxyOptions options, IInformerFactory informers, ServiceSlices slices, Func<bool> isServing, IEventRecorder events, TimeProvider time, ILogger logger)
{
    /// <summary>The autoscaler's word that it is about to remove a node.</summary>
    private const string ToBeDeleted = "ToBeDeletedByClusterAutoscaler";

    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(5);

    private readonly ISharedInformer<Service> _services = informers.For<Service>();
    private readonly ISharedInformer<Node> _nodes = informers.For<Node>();
    private readonly Dictionary<Check, HealthListener?> _listeners = [];

    /// <summary>Keeps the ports open until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var wakeup = new Wakeup(time);
        _services.AddEventHandler(new ResourceEventHandler<Service>(s => WakeIf(PortOf(s) > 0), (before, after) => WakeIf(PortOf(before) != PortOf(after)), s => WakeIf(PortOf(s) > 0)));
        try
        {
            while (true)
            {
                await SyncAsync();
                await Task.Delay(options.MinSyncPeriod, time, cancellationToken);
                await wakeup.WaitAsync(_listeners.ContainsValue(null) ? s_retryPeriod : Timeout.InfiniteTimeSpan, cancellationToken);
            }
        }
        finally
        {
            await CloseAsync([.. _listeners.Keys]);
        }

        void WakeIf(bool matters)
        {
            if (matters)
            {
                wakeup.Call();
            }
        }
    }

    private static int PortOf(Service service) =>
        service.Spec is { Type: "LoadBalancer", ExternalTrafficPolicy: "Local" } spec && ServiceMap.IsOurs(service) && ServiceMap.IsPort(spec.HealthCheckNodePort) ? spec.HealthCheckNodePort : 0;

    private static string Text(bool value) => value ? "true" : "false";

    private async Task SyncAsync()
    {
        var wanted = _services.Indexer.List().Where(s => PortOf(s) > 0).ToDictionary(s => new Check(null, PortOf(s), s.Metadata.Namespace, s.Metadata.Name), s => (Service?)s);
        if (options.BalancerHealthAddress is { } address)
        {
            wanted[new Check(address, options.HealthPort, null, null)] = null;
        }

        await CloseAsync([.. _listeners.Keys.Except(wanted.Keys)]);
        foreach (var (check, service) in wanted.Where(w => _listeners.GetValueOrDefault(w.Key) is null))
        {
            try
            {
                _listeners[check] = new HealthListener(check.Address, check.Port, service is null ? OfNode : _ => OfService(check), time);
            }
            catch (SocketException e)
            {
                if (!_listeners.TryAdd(check, null))
                {
                    continue;
                }

                logger.LogWarning("Failed to serve health checks on port {Port}, will retry: {Reason}", check.Port, e.Message);
                if (service is not null)
                {
                    events.Event(service, "Warning", "FailedToStartServiceHealthcheck", $"Node {options.NodeName} cannot serve health checks on port {check.Port}: {e.Message}");
                }
            }
        }
    }

    private async Task CloseAsync(List<Check> checks)
    {
        foreach (var check in checks)
        {
            if (_listeners.Remove(check, out var listener) && listener is not null)
            {
                await listener.DisposeAsync();
            }
        }
    }

    /// <summary>Endpoints that terminate do not count, though they still get what arrives: so the balancer turns away before they are gone.</summary>
    private HealthAnswer OfService(Check check)
    {
        var count = slices.Of($"{check.Namespace}/{check.Name}").GroupBy(s => s.AddressType)
            .Select(family => family.SelectMany(s => s.Endpoints ?? []).Where(e => e.NodeName == options.NodeName && e.Conditions?.Ready is not false)
                .Select(e => e.Addresses?.FirstOrDefault()).Distinct().Count())
            .DefaultIfEmpty().Max();
        var isHealthy = isServing();
        var service = $$"""{"namespace":"{{JsonEncodedText.Encode(check.Namespace ?? "")}}","name":"{{JsonEncodedText.Encode(check.Name ?? "")}}"}""";
        return new(count > 0 && isHealthy ? 200 : 503, $$"""{"service":{{service}},"localEndpoints":{{count}},"serviceProxyHealthy":{{Text(isHealthy)}}}""", count);
    }

    private HealthAnswer OfNode(string path)
    {
        var isHealthy = isServing();
        var isEligible = _nodes.Indexer.Get(null, options.NodeName) is { Metadata.DeletionTimestamp: null } node && node.Spec?.Taints?.Exists(t => t.Key == ToBeDeleted) != true;
        var now = time.GetUtcNow().UtcDateTime.ToString("O", CultureInfo.InvariantCulture);
        var common = $"\"lastUpdated\":\"{now}\",\"currentTime\":\"{now}\",\"healthy\":{Text(isHealthy)}";
        return path switch
        {
            "/healthz" => new(isHealthy && isEligible ? 200 : 503, $$"""{{{common}},"nodeEligible":{{Text(isEligible)}}}"""),
            "/livez" => new(isHealthy ? 200 : 503, $$"""{{{common}}}"""),
            _ => new(404, "{}"),
        };
    }

    /// <summary>A port, and the service that it speaks for; none for the node's own.</summary>
    private sealed record Check(IPAddress? Address, int Port, string? Namespace, string? Name);
}
