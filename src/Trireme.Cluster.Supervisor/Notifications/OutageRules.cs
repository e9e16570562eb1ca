using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Turns the controller manager's outages into alerts, without repeating an alert about servers.</summary>
internal sealed class OutageRules(TimeProvider time)
{
    // A server's etcd member returns before the outage of its node ends.
    private static readonly TimeSpan s_recoveryTime = TimeSpan.FromMinutes(1.5);

    private static readonly Dictionary<string, string> s_severities = Enum.GetValues<OutageKind>()
        .ToDictionary(Outage.AlertOf, kind =>
            kind is <= OutageKind.RouteFailing or OutageKind.ManyOutages ? AlertRules.Critical : AlertRules.Warning
        );

    private readonly Dictionary<string, DownServer> _down = [];
    private readonly long _started = time.GetTimestamp();
    private long _round;

    public static IEnumerable<string> Names => s_severities.Keys;

    /// <summary>Adds to an alert about servers what follows from their loss. Call it before <see cref="Observe"/>.</summary>
    public Observation Cover(Observation servers, IEnumerable<string> down, ClusterFacts cluster)
    {
        foreach (var subject in down.Select(SubjectOf))
        {
            var outage = cluster.Outages?.FirstOrDefault(found => found.Subject == subject);

            // A long notifyAfter must not hide that an application is down.
            if (outage is { Failing.Length: > 0 } && servers.Delay > MachineConfig.DefaultNotifyDelay)
            {
                _down.Remove(subject);
                continue;
            }

            var since =
                _down.TryGetValue(subject, out var before) && before.Round == _round - 1
                    ? before.Since
                    : time.GetTimestamp();
            _down[subject] = new(
                _round,
                since,
                time.GetTimestamp(),
                IsReported: time.GetElapsedTime(since) >= servers.Delay
            );
            if (outage is not null)
            {
                servers = servers with
                {
                    Problem = $"{servers.Problem} {TextOf(outage)}",
                    Failing = [.. servers.Failing ?? [], .. outage.Failing],
                };
            }
        }

        return servers;
    }

    /// <param name="config">This server's settings.</param>
    /// <param name="cluster">Without outages in it, no alert starts or ends.</param>
    /// <param name="planned">The machine whose turn it is to restart, if any.</param>
    public IEnumerable<Observation> Observe(MachineConfig config, ClusterFacts cluster, string? planned)
    {
        var round = _round++;
        if (cluster.Outages is not { } outages)
        {
            return [];
        }

        var problems = outages.Select(outage => new Observation(
            outage.Alert,
            s_severities.GetValueOrDefault(outage.Alert, AlertRules.Warning),
            TextOf(outage)
        )
        {
            Subject = outage.Subject,
            Failing = outage.Failing,
            Since = outage.Since,
            Delay = IsWithheld(outage) ? TimeSpan.MaxValue : TimeSpan.Zero,
        });
        return problems.Concat(s_severities.Select(alert => new Observation(alert.Key, alert.Value, null)));

        bool IsWithheld(Outage outage)
        {
            var isLost = outage.Alert == Outage.AlertOf(OutageKind.NodeLost);
            var age = time.GetUtcNow() - outage.Since;

            // A flapping etcd member never fires its own alert, so it must not hide its node for long.
            var wasBrief = isLost && age < config.NotifyDelay + s_recoveryTime;
            var isCovered =
                _down.TryGetValue(outage.Subject, out var server)
                && time.GetElapsedTime(server.LastSeen) < s_recoveryTime
                && (server.Round == round || server.IsReported || wasBrief);
            var isOwnRestart =
                cluster.Servers > 1
                && outage.Subject == SubjectOf(config.Name)
                && time.GetElapsedTime(_started) < s_recoveryTime;
            var isPlanned = planned is not null && outage.Subject == SubjectOf(planned);
            var isTolerated = isLost && config.NotifyAfter is not null && age < config.NotifyDelay;
            return isCovered || isOwnRestart || (outage.Failing.Length == 0 && (isPlanned || isTolerated));
        }
    }

    private static string SubjectOf(string machine) => $"Node {machine}";

    private static string TextOf(Outage outage) =>
        TerminalText.Escape(SecretPatterns.RedactCredentials(SecretPatterns.RedactKeys(outage.Description)));

    private sealed record DownServer(long Round, long Since, long LastSeen, bool IsReported);
}
