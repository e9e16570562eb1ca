using Trireme.Api;

namespace Trireme.Controllers.Outages;

/// <summary>Turns symptoms into a limited number of outages, one for each cause.</summary>
/// <param name="time">Measures how long symptoms last.</param>
/// <param name="inherited">What the previous leader reported. These continue without a new delay.</param>
internal sealed class OutageTracker(TimeProvider time, IEnumerable<Outage> inherited)
{
    private const int MaxOpen = 40;
    private const int MaxNewPerWindow = 10;

    // Further places for nodes, storage and namespaces that have none, so that one namespace cannot take all.
    private const int Reserve = 10;

    // One failing registry can reach every namespace, and a node that is lost meanwhile needs an alert of its own.
    private const int ReserveForNamespaces = 7;

    private static readonly TimeSpan s_window = TimeSpan.FromMinutes(10);

    // After a longer gap this process was stalled, and its caches may be behind.
    private static readonly TimeSpan s_maxStep = TimeSpan.FromSeconds(20);

    // Times in the API come from other clocks, so a new leader also watches for itself.
    private static readonly TimeSpan s_minWatched = TimeSpan.FromSeconds(30);

    private readonly Dictionary<(OutageKind, Subject, string?), SymptomHistory> _histories = [];
    private readonly List<(long Time, string Namespace)> _openedAt = [];
    private Outage[] _open = [.. inherited];
    private long? _updatedAt;

    /// <summary>The alert that counts what exceeds the limits.</summary>
    public OutageKind Overflow { get; init; } = OutageKind.ManyOutages;

    /// <summary>Whether time alone can change nothing.</summary>
    public bool IsIdle => _histories.Count == 0;

    /// <param name="symptoms">Everything that is wrong now.</param>
    /// <param name="inMaintenance">The nodes that are being drained or rebooted.</param>
    public Outage[] Update(IEnumerable<Symptom> symptoms, IReadOnlySet<string> inMaintenance)
    {
        Record(
            symptoms.Select(s => IsPlanned(s, inMaintenance) ? s with { IsExpected = true } : s),
            inMaintenance.Count > 0
        );
        _openedAt.RemoveAll(opened => time.GetElapsedTime(opened.Time) >= s_window);
        var room = Math.Min(MaxNewPerWindow - _openedAt.Count, MaxOpen - _open.Length);
        List<Outage> outages = [];
        List<SymptomHistory> summarized = [];
        var groups = GroupByCause().ToList();
        var reported = _open.Select(outage => outage.Subject).ToHashSet();
        var served = groups
            .Where(group => reported.Contains(group.Key.ToString()))
            .Select(group => group.Key.Namespace)
            .Concat(_openedAt.Select(opened => opened.Namespace))
            .ToHashSet();
        foreach (var group in groups)
        {
            var subject = group.Key.ToString();
            var open = Array.Find(_open, outage => outage.Subject == subject);
            if (
                group.FirstOrDefault(history => history.IsDue || history.IsSummarized || Continues(history, open))
                is not { } head
            )
            {
                continue;
            }

            // An application can be due before the node or storage that it waits for.
            head =
                group.First().Latest.Kind < OutageKind.WorkloadUnavailable && head.Latest.Subject != group.Key
                    ? group.First()
                    : head;
            foreach (var effect in group.Where(history => history.Latest.Kind > head.Latest.Kind))
            {
                effect.MarkExplained();
            }

            if (!Continues(head, open))
            {
                head.IsSummarized |= room + ReserveOf(group.Key, served) <= 0;
                if (head.IsSummarized)
                {
                    summarized.Add(head);
                    continue;
                }

                room--;
                served.Add(group.Key.Namespace);
                _openedAt.Add((time.GetTimestamp(), group.Key.Namespace));
            }

            outages.Add(OutageText.Describe(group.Key, head, [.. group], open?.Since ?? time.GetUtcNow() - head.Age));
        }

        if (summarized.Count > 0)
        {
            var summary = OutageText.Summarize(Overflow, summarized, time.GetUtcNow());
            var open = Array.Find(_open, outage => (outage.Alert, outage.Subject) == (summary.Alert, summary.Subject));
            outages.Add(summary with { Since = open?.Since ?? summary.Since });
        }

        return _open = [.. outages];
    }

    private static int ReserveOf(Subject subject, HashSet<string> served) =>
        subject.Namespace switch
        {
            "" => Reserve,
            var space when served.Contains(space) => 0,
            _ => ReserveForNamespaces,
        };

    private static bool Continues(SymptomHistory history, Outage? open) =>
        open is not null && open.Alert == Outage.AlertOf(history.Latest.Kind);

    // Maintenance excuses a node's absence and a lack of room, but not that an application is down.
    private static bool IsPlanned(Symptom symptom, IReadOnlySet<string> inMaintenance) =>
        symptom switch
        {
            { Kind: OutageKind.WorkloadUnavailable, Subject.Kind: not "DaemonSet" } => false,
            { Cause: { Reason: Cause.NodeLost or Cause.NodeNotReady, Node: { } node } } => inMaintenance.Contains(node),
            _ => symptom.Cause.Reason == Cause.Unschedulable && inMaintenance.Count > 0,
        };

    private void Record(IEnumerable<Symptom> symptoms, bool isDraining)
    {
        var elapsed = _updatedAt is { } last ? time.GetElapsedTime(last) : TimeSpan.Zero;
        var current = symptoms
            .GroupBy(s => (s.Kind, s.Subject, s.Instance))
            .ToDictionary(same => same.Key, same => same.First());
        foreach (var (key, history) in _histories)
        {
            current.Remove(key, out var symptom);
            history.Advance(symptom, elapsed < s_maxStep ? elapsed : s_maxStep, isDraining);
            if (history.IsForgotten)
            {
                _histories.Remove(key);
            }
        }

        foreach (var (key, symptom) in current)
        {
            var age = _updatedAt is null ? time.GetUtcNow() - symptom.Since : null;
            _histories[key] = new(
                symptom,
                TimeSpan.FromTicks(Math.Clamp(age?.Ticks ?? 0, 0, Math.Max(0, (symptom.Delay - s_minWatched).Ticks)))
            );
        }

        _updatedAt = time.GetTimestamp();
    }

    /// <summary>The gravest groups come first, and in each the gravest symptom.</summary>
    private IEnumerable<IGrouping<Subject, SymptomHistory>> GroupByCause()
    {
        var recent = _histories
            .Values.Where(history => history.IsRecent)
            .OrderBy(history => history.Latest.Kind)
            .ThenBy(history => history.Latest.Subject.ToString(), StringComparer.Ordinal)
            // The pods that a rollback removes are its effect.
            .ThenByDescending(history => history.Latest.Cause.Reason == Cause.RolledBack)
            .ThenByDescending(history => history.Age)
            .ToList();
        var byKind = recent.ToLookup(history => history.Latest.Kind);
        var onFailedStorage = byKind[OutageKind.StorageUnavailable]
            .SelectMany(storage => storage.Dependents.Append(Subject.Part(NodeProblems.Volume)))
            .ToHashSet();
        var displacedFrom = byKind[OutageKind.NodeLost]
            .Concat(byKind[OutageKind.NodeUnhealthy])
            .SelectMany(node => node.Dependents, (node, application) => (application, node.Latest.Subject))
            .ToLookup(pair => pair.application, pair => pair.Subject);
        var unavailable = byKind[OutageKind.WorkloadUnavailable]
            .ToDictionary(history => history.Latest.Subject, history => history.Latest);
        var reported = _open.Select(outage => outage.Subject).ToHashSet();
        return recent.GroupBy(history => RootOf(unavailable.GetValueOrDefault(history.Latest.Root, history.Latest)));

        Subject RootOf(Symptom symptom) =>
            symptom switch
            {
                // A later failure is not the cause of an outage, and must not resolve it.
                { Kind: not OutageKind.NodeDegraded } when reported.Contains(symptom.Subject.ToString()) =>
                    symptom.Subject,
                { Cause.Reason: Cause.Unschedulable } => displacedFrom[symptom.Subject].FirstOrDefault(symptom.Root),
                _ => onFailedStorage.Contains(symptom.Root) ? Subject.Storage : symptom.Root,
            };
    }
}
