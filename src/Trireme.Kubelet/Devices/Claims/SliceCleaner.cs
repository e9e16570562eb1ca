using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Kubelet.Devices.Claims;

/// <summary>Deletes this node's ResourceSlices of missing drivers, so that no pod is scheduled for them.</summary>
/// <remarks>A driver that returns publishes its slices again.</remarks>
internal sealed class SliceCleaner(
    string nodeName,
    Func<HashSet<string>> reachableDrivers,
    IApiClient client,
    TimeProvider time,
    ILogger logger
)
{
    // Long enough for a DaemonSet to replace a driver's pod.
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(5);

    private readonly Wakeup _wakeup = new(time);

    // When each driver went missing; null while it is reachable.
    private readonly Dictionary<string, long?> _missingSince = new(StringComparer.Ordinal);
    private bool _hasListed;

    public void Wake() => _wakeup.Call();

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await CleanAsync(cancellationToken);
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or System.Text.Json.JsonException)
            {
                logger.LogDebug("Failed to clean up ResourceSlices: {Error}", e.Message);
            }

            var isPending = !_hasListed || _missingSince.Values.Any(since => since is not null);
            await _wakeup.WaitAsync(isPending ? s_period : Timeout.InfiniteTimeSpan, cancellationToken);
        }
    }

    internal async Task CleanAsync(CancellationToken cancellationToken)
    {
        // A driver may have been uninstalled while the kubelet was down.
        var inherited = _hasListed ? [] : await ListAsync(cancellationToken);
        _hasListed = true;
        var reachable = reachableDrivers();
        foreach (
            var driver in reachable
                .Union(_missingSince.Keys)
                .Union(inherited.Select(slice => slice.Spec!.Driver!))
                .ToList()
        )
        {
            _missingSince[driver] = reachable.Contains(driver)
                ? null
                : _missingSince.GetValueOrDefault(driver) ?? time.GetTimestamp();
        }

        foreach (
            var (driver, _) in _missingSince
                .Where(d => d.Value is { } since && time.GetElapsedTime(since) >= s_grace)
                .ToList()
        )
        {
            foreach (var slice in (await ListAsync(cancellationToken)).Where(slice => slice.Spec!.Driver == driver))
            {
                await client.DeleteAsync<ResourceSlice>(null, slice.Metadata.Name!, null, cancellationToken);
                logger.LogInformation(
                    "Deleted ResourceSlice {Slice}: DRA driver {Driver} is gone",
                    slice.Metadata.Name,
                    driver
                );
            }

            _missingSince.Remove(driver);
        }
    }

    private async Task<IReadOnlyList<ResourceSlice>> ListAsync(CancellationToken cancellationToken)
    {
        try
        {
            var options = new ListOptions { FieldSelector = $"spec.nodeName={nodeName}" };
            return (await client.ListAsync<ResourceSlice>(null, options, cancellationToken)).Items;
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            return []; // The API server emulates a version without resource.k8s.io/v1.
        }
    }
}
