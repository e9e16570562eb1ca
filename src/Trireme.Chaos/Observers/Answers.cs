using Trireme.Chaos.Evidence;

namespace Trireme.Chaos.Observers;

/// <summary>What a client got who always went the same way to a Service, an Ingress or DNS.</summary>
/// <param name="Way">For people: "node port on server-1".</param>
/// <param name="Machine">The one machine without which this way cannot be gone; null for none.</param>
/// <param name="Samples">In any order.</param>
internal sealed record Answers(string Way, string? Machine, IReadOnlyList<Sample> Samples)
{
    /// <summary>
    /// The longest time without an answer, in seconds. No backend waits for the control plane, and an address that has to move does so within 6.2 s, give or take
    /// half (docs/test-results/ha-guarantees.md). Single requests may fail for longer: a dead machine's pods get their share until it counts as lost.
    /// </summary>
    public const double Bound = 10;

    /// <summary>Whether the way leads by the virtual address, which is promised only while most servers are well.</summary>
    public bool IsVirtual { get; init; }

    /// <summary>The requests of a client who had a way: not those by a machine that was down.</summary>
    public IEnumerable<Sample> Fair(IReadOnlyList<Episode> episodes)
    {
        var down = episodes.Where(e => e.Harms(Machine, Harm.Containers | Harm.Reach)).ToList();
        return Samples.Where(s => s.Answered || !down.Exists(e => e.Touches(s.From, s.To)));
    }

    /// <summary>Finds gaps beyond the bound. A control plane that is down excuses none.</summary>
    /// <param name="episodes">What was done to the cluster.</param>
    /// <param name="hitsAllBackends">Whether an episode left nobody who could answer.</param>
    public IEnumerable<Violation> Gaps(IReadOnlyList<Episode> episodes, Func<Episode, bool> hitsAllBackends)
    {
        var excuses = episodes.Where(e => e.Harms(Machine, Harm.Containers | Harm.Reach) || hitsAllBackends(e)
            || (e.Harm.HasFlag(Harm.BeyondTolerance) && (IsVirtual || (e.Harm & (Harm.Containers | Harm.Reach)) != 0))).ToList();
        var failed = new List<Sample>();
        foreach (var sample in Samples.OrderBy(s => s.From).Append(new Sample(0, 0, Answered: true)))
        {
            if (!sample.Answered && !excuses.Exists(e => e.Touches(sample.From, sample.To)))
            {
                failed.Add(sample);
                continue;
            }

            // Time in which this program did not get to ask is not the cluster's.
            var seconds = failed.Zip(failed.Skip(1), (a, b) => Math.Min(b.From - a.From, 1)).Sum();
            if (seconds > Bound)
            {
                yield return new Violation(
                    $"{Way} did not respond for {seconds:0.0} s; the limit is {Bound} s", new(failed[0].From, failed[0].To, Way, "no response"),
                    new(failed[^1].From, failed[^1].To, Way, $"no response to {failed.Count} requests in a row"), episodes.Around(failed[0].From, failed[^1].To));
            }

            failed.Clear();
        }
    }
}
