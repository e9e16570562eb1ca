using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Notices that this server would drop the virtual IP's ingress traffic, which another could serve.</summary>
/// <remarks>
/// All servers judge by the same EndpointSlices, so they cannot all give up the address. Tenants can write such
/// slices, so the local ingress must confirm that it is down.
/// </remarks>
internal sealed class IngressOutage(
    IPAddress virtualIP,
    IPAddress own,
    BackendPool pool,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly ListOptions s_fronts = new() { LabelSelector = $"{WellKnownLabels.Ingress}=true" };
    private static readonly ListOptions s_replicas = new()
    {
        LabelSelector = "endpointslice.kubernetes.io/managed-by=ingress.trireme.dev",
    };

    // A move breaks the connections to the address. A quick restart, with its 2 s of draining, is over by then.
    private const int ChecksBeforeMove = 4;

    // A provider may need a minute for a move.
    private const int ChecksBeforeSlowMove = 30;

    private const int ChecksPerVerification = 10;

    private readonly ObjectWatch<Service> _watch = new(null, s_fronts, time, logger);
    private object? _seen;
    private List<IPAddress> _substitutes = [];

    // Assumed at first, because an upgrade restarts the ingress right after the supervisor.
    private bool _isIngressAtAddress = true;

    // It falls as slowly as it rises, so that an ingress which crashes soon after each start still counts.
    private volatile int _failedChecks;
    private volatile bool _isReplaceable;
    private bool _wasAddressLost;
    private int _checksSinceMove;

    /// <summary>Whether the local ingress is ready, or is not meant to run.</summary>
    public required Func<CancellationToken, Task<bool>> IsReadyAsync { get; init; }

    /// <summary>Whether the API answers at the virtual IP.</summary>
    public required Func<CancellationToken, Task<bool>> IsAddressServedAsync { get; init; }

    public bool NeedsMove => _isReplaceable && _failedChecks >= ChecksBeforeMove;

    public bool NeedsSlowMove => _isReplaceable && _failedChecks >= ChecksBeforeSlowMove;

    public Task RunAsync(IApiClient client, CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            stop => _watch.RunAsync(client, stop),
            stop => Polling.EveryAsync(Polling.Tick, time, token => CheckAsync(client, token), stop)
        );

    private async Task CheckAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var isFailing = _isIngressAtAddress && !await IsReadyAsync(cancellationToken);
        var failedChecks = Math.Clamp(_failedChecks + (isFailing ? 1 : -1), 0, ChecksBeforeSlowMove);

        // A verdict needs a fresh read, because watches break when an API server restarts together with the ingress.
        var current = _watch.Current;
        var hasChanged = current is not null && current != _seen;
        if (hasChanged || (isFailing && failedChecks >= ChecksBeforeMove))
        {
            _seen = await TryReadReplicasAsync(client, cancellationToken) ? current : null;
        }

        var hasSubstitute = pool.Backends.Any(server =>
            server.Health == BackendHealth.Ready && _substitutes.Contains(server.Address.Address)
        );
        var isDown = isFailing && hasSubstitute;
        var hadNeed = NeedsMove;
        _checksSinceMove = hadNeed ? _checksSinceMove + 1 : 0;
        var isVerificationDue = isDown && hadNeed && _checksSinceMove % ChecksPerVerification == 0;
        if (isVerificationDue && !await IsAddressServedAsync(cancellationToken))
        {
            logger.LogWarning("No other server has taken {Address}: holding it for the API", virtualIP);
            _wasAddressLost = true;
        }

        _wasAddressLost &= isFailing;
        _failedChecks = failedChecks;
        _isReplaceable = isDown && !_wasAddressLost;
        if (NeedsMove && !hadNeed)
        {
            logger.LogWarning("The ingress is down on this server: leaving {Address} to another", virtualIP);
        }
    }

    private async Task<bool> TryReadReplicasAsync(IApiClient client, CancellationToken cancellationToken)
    {
        try
        {
            var services = await ReadReadyReplicasAsync(client, cancellationToken);
            var served = services.FindAll(replicas => replicas.Count > 0);
            var complete = served.FirstOrDefault()?.FindAll(server => served.TrueForAll(all => all.Contains(server)));
            _substitutes = complete is null || complete.Contains(own) ? [] : complete;
            _isIngressAtAddress = services.Count > 0;
            return true;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            _substitutes = [];
            logger.LogDebug("Failed to read the ingress replicas: {Error}", error.Message);
            return false;
        }
    }

    /// <summary>For each Service of the ingress at the virtual IP, the servers that are ready.</summary>
    private async Task<List<List<IPAddress>>> ReadReadyReplicasAsync(
        IApiClient client,
        CancellationToken cancellationToken
    )
    {
        var services = await client.ListAsync<Service>(null, s_fronts, cancellationToken);
        var slices = await client.ListAsync<EndpointSlice>(null, s_replicas, cancellationToken);
        var ready = (
            from slice in slices.Items
            from endpoint in slice.Endpoints ?? []
            where endpoint.Conditions?.Ready != false
            let address = IPAddress.TryParse(endpoint.Addresses?.FirstOrDefault(), out var parsed) ? parsed : null
            where address is not null
            select (Service: ServiceOf(slice), Address: address)
        ).ToLookup(replica => replica.Service, replica => replica.Address);
        return
        [
            .. from service in services.Items
            where service.BalancerAddresses().Contains(virtualIP)
            select ready[(service.Metadata.Namespace, service.Metadata.Name)].ToList(),
        ];
    }

    private static (string? Namespace, string? Name) ServiceOf(EndpointSlice slice) =>
        (slice.Metadata.Namespace, slice.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName));
}
