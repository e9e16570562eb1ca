using System.Text.RegularExpressions;
using Trireme.Chaos.Evidence;

namespace Trireme.Chaos.Matrix;

/// <summary>Decides a cell from what its clients and its operator saw. Pure; times are seconds since the fault.</summary>
internal static class CellJudge
{
    public const double ReportSeconds = 180;

    // Some faults hurt only after a lease has expired.
    private const double MinimumSeconds = 30;
    private const double ToleratedShare = 0.02;
    private const int SuccessesInARow = 10;

    /// <summary>The result, or null while the fault must go on.</summary>
    public static CellResult? Decide(
        Cell cell,
        string machine,
        IReadOnlyDictionary<string, IReadOnlyList<Sample>> samples,
        IReadOnlyList<Signal> signals,
        double now
    )
    {
        // Of later requests, only the successful ones may have ended.
        var horizon = now - ShopClients.TimeoutSeconds - 0.5;
        if (horizon < Math.Max(MinimumSeconds, cell.StableSeconds))
        {
            return null;
        }

        var clients = samples.ToDictionary(c => c.Key, c => Measure(c.Value, horizon, cell.StableSeconds));
        var naming = signals
            .Where(s => s.Seconds is >= 0 and <= ReportSeconds && NamesCause(cell, machine, s))
            .ToList();
        var result = new CellResult(cell.Part, cell.Mode, cell.Description)
        {
            Machine = machine,
            Clients = clients,
            LimitSeconds = cell.Limit?.Seconds,
            RecoveredSeconds = RecoveryOf(cell.Clients),
            ReportedSeconds = naming.Where(s => s.Kind == Signal.Alert).Min(s => (double?)s.Seconds),
        };
        var isOver = now >= ReportSeconds;
        if (cell.Limit is { } limit && !(RecoveryOf(limit.Clients) <= limit.Seconds))
        {
            // A little longer than necessary, so that a near miss has a time.
            var isMissed = horizon >= limit.Seconds + cell.StableSeconds + MinimumSeconds;
            var late = limit.Clients.Where(client => !(clients[client].RecoveredSeconds <= limit.Seconds));
            return isMissed || result.RecoveredSeconds is not null
                ? result.Fail($"not served within {limit.Seconds} s: {string.Join(", ", late)}")
                : null;
        }

        if (result.RecoveredSeconds is not null)
        {
            if (cell.MustNameCause && naming.Count == 0)
            {
                return isOver ? result.Fail("no condition, event or notification named the cause") : null;
            }

            return result;
        }

        if (result.ReportedSeconds is not null)
        {
            // Pods may still move after the notification, unless the part is only slow.
            var mayRecover = cell.Mode != Cell.Slow && now < 120;
            return mayRecover ? null : result;
        }

        return isOver ? result.Fail("clients were not served again, and no notification named the cause") : null;

        double? RecoveryOf(IReadOnlyList<string> names)
        {
            var times = names.Select(name => clients[name].RecoveredSeconds).ToList();
            return times.Contains(null) ? null : times.Max();
        }
    }

    private static ClientResult Measure(IEnumerable<Sample> all, double horizon, double stableSeconds)
    {
        var samples = all.Where(sample => sample.From >= 0 && sample.From <= horizon).OrderBy(s => s.From).ToList();
        var failed = samples.Count(sample => !sample.Answered);
        var result = new ClientResult(samples.Count, failed, null);
        if (!samples.TakeLast(SuccessesInARow).All(sample => sample.Answered))
        {
            return result;
        }

        // A client that was itself stalled has too few samples to prove anything.
        for (var i = 0; samples.Count - i >= stableSeconds && samples[^1].From - samples[i].From >= stableSeconds; i++)
        {
            var isMostlyServed = failed < ToleratedShare * (samples.Count - i);
            if (isMostlyServed && samples.Skip(i).Take(SuccessesInARow).All(sample => sample.Answered))
            {
                return result with { RecoveredSeconds = i == 0 ? 0 : Math.Round(samples[i].To, 1) };
            }

            failed -= samples[i].Answered ? 0 : 1;
        }

        return result;
    }

    private static bool NamesCause(Cell cell, string machine, Signal signal)
    {
        var culprit = cell.Part == CellTable.Replica ? ShopObjects.Front : machine;
        return Regex.IsMatch(signal.Text, $@"\b{Regex.Escape(culprit)}\b", RegexOptions.NonBacktracking)
            && cell.Causes.Any(cause => signal.Text.Contains(cause, StringComparison.OrdinalIgnoreCase));
    }
}
