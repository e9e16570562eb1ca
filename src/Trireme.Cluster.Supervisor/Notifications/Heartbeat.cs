using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Notifications;

/// <summary>Tells an outside service that this server can notice and report problems.</summary>
internal sealed class Heartbeat(TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    private long? _attemptedAt;
    private ClusterFacts? _lastFacts;

    /// <summary>Why the last request failed; null if it succeeded.</summary>
    public string? Error { get; private set; }

    public async Task SendIfDueAsync(
        MachineConfig config,
        ClusterFacts facts,
        NotifierState state,
        CancellationToken cancellationToken
    )
    {
        if (Receiver.HeartbeatOf(config) is not { } receiver)
        {
            Error = null;
            return;
        }

        // The same facts as a minute ago mean that their reader is stuck.
        var canNotice = facts is { IsCurrent: true, ObserverProblem: null } && !ReferenceEquals(facts, _lastFacts);
        var canNotify = state.Receivers.Length == 0 || state.Receivers.Any(other => other.Failures == 0);
        var isDue = _attemptedAt is not { } last || time.GetElapsedTime(last) >= s_interval;
        if (!canNotice || !canNotify || !isDue)
        {
            return;
        }

        (_attemptedAt, _lastFacts) = (time.GetTimestamp(), facts);
        var receipt = await receiver.TestAsync(time, cancellationToken);
        var error = receipt.IsAccepted ? null : receipt.Detail;
        if (error is not null && error != Error)
        {
            logger.LogWarning("Failed to notify {Receiver}, will retry: {Error}", receiver.Name, error);
        }

        Error = error;
    }
}
