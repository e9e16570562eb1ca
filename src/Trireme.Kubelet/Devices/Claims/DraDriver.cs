using System.Collections.Concurrent;
using Trireme.Kubelet.Devices.Wire;
using Trireme.Kubelet.Plugins;
using Trireme.Primitives;
using BetaStub = Trireme.Kubelet.Devices.Wire.Beta.DRAPlugin.DRAPluginClient;
using HealthStub = Trireme.Kubelet.Devices.Wire.DRAResourceHealth.DRAResourceHealthClient;
using Stub = Trireme.Kubelet.Devices.Wire.DRAPlugin.DRAPluginClient;

namespace Trireme.Kubelet.Devices.Claims;

/// <summary>One instance of a DRA driver. A failed call throws an <see cref="IOException"/>.</summary>
internal sealed class DraDriver(PluginOffer offer, Action changed, TimeProvider time)
{
    public const string V1 = "v1.DRAPlugin";
    public const string V1Beta1 = "v1beta1.DRAPlugin";
    private const int DefaultHealthSeconds = 30;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(45);

    private readonly ConcurrentDictionary<PoolDevice, (HealthReport Report, long Received)> _health = new();

    public string Name => offer.Name;

    public DateTime Created => offer.Created;

    /// <summary>False for a driver that has crashed and left its sockets behind.</summary>
    public bool IsReachable { get; private set; } = true;

    public async Task<IEnumerable<PreparedDevice>> PrepareAsync(ClaimRecord claim, CancellationToken cancellationToken)
    {
        var response = await offer.Socket.CallAsync(
            (channel, call) =>
                offer.Versions.Contains(V1)
                    ? new Stub(channel).NodePrepareResourcesAsync(RequestFor(claim), call)
                    : new BetaStub(channel).NodePrepareResourcesAsync(RequestFor(claim), call),
            s_timeout,
            cancellationToken
        );
        var result = response.Claims.GetValueOrDefault(claim.Uid);
        return result is { Error: "" }
            ? result.Devices.Select(device => new PreparedDevice(
                new(Name, device.Pool, device.Name),
                device.ShareId,
                [.. device.Requests],
                [.. device.CdiIds]
            ))
            : throw Failure("prepare", claim, result?.Error);
    }

    public async Task UnprepareAsync(ClaimRecord claim, CancellationToken cancellationToken)
    {
        var response = await offer.Socket.CallAsync(
            (channel, call) =>
                offer.Versions.Contains(V1)
                    ? new Stub(channel).NodeUnprepareResourcesAsync(RequestFor(claim), call)
                    : new BetaStub(channel).NodeUnprepareResourcesAsync(RequestFor(claim), call),
            s_timeout,
            cancellationToken
        );
        var result = response.Claims.GetValueOrDefault(claim.Uid);
        if (result is not { Error: "" })
        {
            throw Failure("unprepare", claim, result?.Error);
        }
    }

    /// <summary>The latest report on a device; null if there is none or it has expired.</summary>
    public HealthReport? HealthOf(PoolDevice device)
    {
        if (!_health.TryGetValue(device, out var last))
        {
            return null;
        }

        var lifetime = last.Report.TimeoutSeconds > 0 ? last.Report.TimeoutSeconds : DefaultHealthSeconds;
        return time.GetElapsedTime(last.Received).TotalSeconds <= lifetime ? last.Report : null;
    }

    /// <summary>Follows the health of the driver and its devices until cancelled.</summary>
    public async Task MonitorAsync(CancellationToken cancellationToken)
    {
        offer.Socket.Reached = SetReachable;
        var pauses = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(10));
        while (true)
        {
            try
            {
                await offer.Socket.WatchAsync(
                    (channel, call) => new HealthStub(channel).NodeWatchResources(new(), call),
                    Receive,
                    cancellationToken
                );
            }
            catch (DriverException)
            {
                // The stream is optional. Asking again still shows whether the driver is alive.
            }

            if (!_health.IsEmpty)
            {
                _health.Clear();
                changed();
            }

            await Task.Delay(pauses.Next(), time, cancellationToken);
        }
    }

    private static ClaimsRequest RequestFor(ClaimRecord claim) =>
        new()
        {
            Claims =
            {
                new ClaimId
                {
                    Namespace = claim.Namespace,
                    Name = claim.Name,
                    Uid = claim.Uid,
                },
            },
        };

    private IOException Failure(string verb, ClaimRecord claim, string? error) =>
        new(
            $"DRA driver {Name} failed to {verb} ResourceClaim {claim.Name}: "
                + DriverException.Shorten(error ?? "it returned no result")
        );

    private void SetReachable(bool isReachable)
    {
        if (IsReachable != isReachable)
        {
            IsReachable = isReachable;
            changed();
        }
    }

    private void Receive(HealthReports reports)
    {
        var isChanged = false;
        foreach (var report in reports.Devices.Where(report => report.Device is not null))
        {
            var old = HealthOf(report.Device);
            isChanged |= old?.Health != report.Health || old.Message != report.Message;
            _health[report.Device] = (report, time.GetTimestamp());
        }

        if (isChanged)
        {
            changed();
        }
    }
}
