using System.Text.Json;
using Trireme.Api.Models;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Devices;

/// <summary>Keeps the scheduler's view of devices and claims current.</summary>
/// <remarks>It has its own informers, so that other pods never wait for them or for an API that lacks DRA.</remarks>
internal sealed class ClusterDevices
{
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_retryIfNotServed = TimeSpan.FromMinutes(1);

    private readonly IApiClient _client;
    private readonly IInformerFactory _informers;
    private readonly TimeProvider _time;
    private volatile bool _isCurrent;

    /// <param name="client">Its writes must be tied to the leader's term.</param>
    /// <param name="informers">Not shared with the rest of the scheduler.</param>
    /// <param name="time">Clock.</param>
    public ClusterDevices(IApiClient client, IInformerFactory informers, TimeProvider time)
    {
        (_client, _informers, _time) = (client, informers, time);
        Catalog = new DeviceCatalog(informers);
        Writer = new ClaimWriter(client, Claims, time);
        Claims.Changed += (key, frees) => Announce(frees ? EventResource.Devices : EventResource.ResourceClaim, key);
        informers
            .For<ResourceSlice>()
            .AddEventHandler(
                ResourceEventHandler.When<ResourceSlice>(_ => true, () => Announce(EventResource.Devices))
            );
        informers
            .For<DeviceClass>()
            .AddEventHandler(
                ResourceEventHandler.When<DeviceClass>(_ => true, () => Announce(EventResource.DeviceClass))
            );
        informers
            .For<ResourceClaim>()
            .AddEventHandler(
                new(Observe, (_, claim) => Observe(claim), claim => Claims.Observe(NamespacedName.Of(claim), null))
            );

        void Observe(ResourceClaim claim) => Claims.Observe(NamespacedName.Of(claim), claim);
    }

    /// <summary>Raised for what may let a waiting pod be scheduled.</summary>
    public event Action<ClusterChange>? Changed;

    public DeviceCatalog Catalog { get; }

    public ClaimCache Claims { get; } = new();

    public ClaimWriter Writer { get; }

    /// <summary>
    /// Whether the cache holds every allocation of earlier leaders. Nothing is allocated before that.
    /// </summary>
    public bool IsCurrent => _isCurrent;

    /// <summary>Watches until cancelled, on standby too.</summary>
    public async Task WatchAsync(CancellationToken cancellationToken)
    {
        await ListAsync<DeviceClass>(_client, cancellationToken);
        await _informers.RunAsync(cancellationToken);
    }

    /// <summary>
    /// Runs for one term. The API refuses writes of earlier terms, so one confirmed list shows them all.
    /// </summary>
    public async Task LeadAsync(CancellationToken cancellationToken)
    {
        await _informers.WaitForSyncAsync(cancellationToken);
        foreach (var claim in await ListAsync<ResourceClaim>(_client.Confirmed(), cancellationToken))
        {
            if (!Writer.IsCached(claim))
            {
                await Writer.WaitUntilCachedAsync(claim, cancellationToken);
            }
        }

        _isCurrent = true;
        Announce(EventResource.Devices);
        await Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _isCurrent = false;
    }

    private void Announce(EventResource resource, NamespacedName? claim = null) =>
        Changed?.Invoke(new ClusterChange(new ClusterEvent(resource, EventAction.UpdateOther), Claim: claim));

    private async Task<List<T>> ListAsync<T>(IApiClient client, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T>
    {
        while (true)
        {
            try
            {
                // The informers log objects that cannot be read.
                return (await client.ListAsync<T>(null, new() { OnUnreadable = _ => { } }, cancellationToken)).Items;
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or JsonException)
            {
                await Task.Delay(
                    e is ApiException { IsNotFound: true } ? s_retryIfNotServed : s_retry,
                    _time,
                    cancellationToken
                );
            }
        }
    }
}
