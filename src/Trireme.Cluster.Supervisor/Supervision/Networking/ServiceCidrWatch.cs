using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Follows the ServiceCIDRs that users have added, which must not be reached through an HTTP proxy.</summary>
internal sealed class ServiceCidrWatch(IApiClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);

    private readonly ObjectWatch<ServiceCIDR> _watch = new(null, new ListOptions(), time, logger);
    private object? _applied;

    /// <param name="hasProxy">The API is not asked before this holds.</param>
    /// <param name="apply">Gets the ranges, comma-separated or null, after each change and each resync.</param>
    /// <param name="cancellationToken">Stops.</param>
    public async Task RunAsync(
        Func<bool> hasProxy,
        Func<string?, CancellationToken, Task> apply,
        CancellationToken cancellationToken
    )
    {
        while (!hasProxy())
        {
            await Polling.NextAsync(s_interval * 3, time, cancellationToken);
        }

        await Loops.RunTogetherAsync(
            cancellationToken,
            stop => _watch.RunAsync(client, stop),
            stop => Loops.EveryAsync(s_interval, time, token => CheckAsync(apply, token), stop)
        );
    }

    private async Task CheckAsync(Func<string?, CancellationToken, Task> apply, CancellationToken cancellationToken)
    {
        if (_watch.Current is not { } current || current == _applied)
        {
            return;
        }

        try
        {
            var cidrs = await client.ListAsync<ServiceCIDR>(null, null, cancellationToken);
            var added = cidrs.Items.Where(cidr => cidr.Metadata.Name != ServiceCidrRanges.DefaultName);
            var ranges = string.Join(',', ServiceCidrRanges.Reserved(added));
            await apply(ranges.Length == 0 ? null : ranges, cancellationToken);
            _applied = current;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            logger.LogDebug("Failed to follow the ServiceCIDRs: {Error}", error.Message);
        }
    }
}
