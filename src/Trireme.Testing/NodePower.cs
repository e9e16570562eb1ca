using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Controllers;

namespace Trireme.Testing;

/// <summary>Knows since when simulated nodes are <see cref="WellKnownAnnotations.PoweredOff"/>. Leases cannot tell: after a leap of the clock all are old.</summary>
/// <remarks>For one caller at a time.</remarks>
internal sealed class NodePower(IApiClient client, IEnumerable<string> simulated, TimeProvider time)
{
    private readonly HashSet<string> _simulated = [.. simulated];

    // A node that has reported since was on between two looks: its outage is another.
    private Dictionary<(string? Uid, DateTimeOffset? Reported), long> _offSince = [];
    private long _lastLook = time.GetTimestamp();

    /// <inheritdoc cref="ControllerManagerOptions.NodeOutages"/>
    public async Task<IReadOnlyDictionary<string, long?>> OutagesAsync(CancellationToken cancellationToken)
    {
        // The time first, and no cache: what a test has switched off just before a leap must not be seen with power after it.
        var now = time.GetTimestamp();
        var nodes = await client.Confirmed().ListAsync<Node>(null, null, cancellationToken);
        var offSince = new Dictionary<(string? Uid, DateTimeOffset? Reported), long>();
        var outages = new Dictionary<string, long?>();
        foreach (var node in nodes.Items.Where(n => _simulated.Contains(n.Metadata.Name!)))
        {
            var key = (node.Metadata.Uid, node.Status?.Conditions?.Find(c => c.Type == NodeConditionType.Ready)?.LastHeartbeatTime);
            outages[node.Metadata.Name!] = node.IsPoweredOff() ? offSince[key] = _offSince.GetValueOrDefault(key, _lastLook) : null;
        }

        (_offSince, _lastLook) = (offSince, now);
        return outages;
    }
}
