using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.LeaderElection;
using Trireme.Component.Lifetime;
using Trireme.Ingress.Acme;
using Trireme.Ingress.Planning;

namespace Trireme.Ingress.Publishing;

/// <summary>What one replica does for all: Services, statuses, events, and the slices of the dead. Serving does not depend on it.</summary>
internal sealed class Leader(IApiClient client, LeaderElectionOptions election, ReplicaWatch replicas, IEventRecorder events, ILogger logger, TimeProvider time)
{
    private const int EventsPerLook = 20;

    // Events last an hour.
    private static readonly TimeSpan s_again = TimeSpan.FromMinutes(45);

    private readonly ChoreList _chores = new(events, logger, time);
    private volatile Plan _plan = new();
    private Dictionary<(string?, string), long> _said = [];

    /// <summary>Null without automatic HTTPS.</summary>
    public CertificateIssuer? Issuer { get; init; }

    /// <summary>Is told every plan that is complete, elected or not.</summary>
    public void Follow(Plan plan)
    {
        _plan = plan;
        _chores.Set(plan.Chores);
        Issuer?.Follow(plan);
    }

    /// <summary>Campaigns until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        var elector = new LeaderElector(client, election, logger, time);
        var inTerm = client.InTerm(() => elector.Term);
        return elector.RunAsync(
            term => Loops.RunTogetherAsync(
                term,
                token => _chores.RunAsync(inTerm, token),
                token => Issuer?.RunAsync(inTerm, token) ?? Task.Delay(Timeout.InfiniteTimeSpan, time, token),
                token => Loops.EveryAsync(TimeSpan.FromSeconds(1), time, round => LookAsync(inTerm, round), token)),
            cancellationToken);
    }

    private Task LookAsync(IApiClient inTerm, CancellationToken cancellationToken)
    {
        var (plan, said, unsaid) = (_plan, new Dictionary<(string?, string), long>(), new List<Notice>());
        foreach (var notice in plan.Notices)
        {
            var key = (notice.Regarding.Metadata.Uid, notice.Message);
            if (_said.TryGetValue(key, out var at) && time.GetElapsedTime(at) < s_again)
            {
                said[key] = at;
            }
            else
            {
                unsaid.Add(notice);
            }
        }

        // Namespaces take turns, so that one with thousands of notices holds up no other's.
        var inTurns = unsaid.GroupBy(n => n.Regarding.Metadata.Namespace).SelectMany(own => own.Take(EventsPerLook).Index()).OrderBy(n => n.Index).Select(n => n.Item);
        foreach (var (regarding, reason, message) in inTurns.Take(EventsPerLook))
        {
            if (said.TryAdd((regarding.Metadata.Uid, message), time.GetTimestamp()))
            {
                events.Event(regarding, "Warning", reason, message);
            }
        }

        _said = said;
        return replicas.LookAsync(inTerm, plan.Fronts.SelectMany(f => f.Slices), cancellationToken);
    }
}
