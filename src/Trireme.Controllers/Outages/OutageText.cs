using Trireme.Api;

namespace Trireme.Controllers.Outages;

/// <summary>Words an outage: what is wrong, which applications it affects, and the next step.</summary>
internal static class OutageText
{
    private const int MaxNames = 10;

    public static Outage Describe(
        Subject root,
        SymptomHistory head,
        IReadOnlyList<SymptomHistory> group,
        DateTimeOffset since
    )
    {
        var symptom = head.Latest;
        var others = group.Where(other => other.IsPresent && other.Latest.Subject != symptom.Subject).ToList();
        var unavailable = others
            .Where(other => other.Latest.Kind == OutageKind.WorkloadUnavailable)
            .OrderBy(other => other.Age)
            .Select(other => other.Latest.Subject)
            .ToList();

        // In the group's fixed order, because the ages of one cause's effects differ only by chance.
        var affected = others
            .Select(other => other.Latest.Subject)
            .Concat(head.Dependents.OrderBy(subject => (subject.Namespace == "kube-system", subject.ToString())))
            .Except(unavailable);
        var nextStep = symptom.Kind switch
        {
            OutageKind.StorageFilling => "Add disks, or delete claims or snapshots.",
            OutageKind.VolumeFilling => "Enlarge the claim, or delete files.",
            OutageKind.StorageUnavailable or OutageKind.StorageDegraded or OutageKind.VolumeBackupFailed =>
                "Run 'trireme storage status'.",
            _ => unavailable.FirstOrDefault(root).NextStep,
        };
        var description =
            $"{Headline(symptom)}. {(head.IsFlapping ? "This keeps recurring. " : "")}"
            + $"{Sentence("Unavailable", unavailable)}{Sentence("Affected", [.. affected])}{nextStep}";
        var withoutBackup = group
            .Where(other => other.Latest.Kind == OutageKind.VolumeBackupFailed)
            .OrderBy(other => other.Age)
            .Select(other => other.Latest.Subject);
        return new(
            Outage.AlertOf(symptom.Kind),
            root.ToString(),
            description,
            since,
            Names(unavailable.Concat(withoutBackup))
        );
    }

    /// <summary>One outage for all that exceed the limits. It names the newest.</summary>
    public static Outage Summarize(OutageKind kind, IEnumerable<SymptomHistory> heads, DateTimeOffset since)
    {
        var cluster = Subject.Part("Cluster");
        var subjects = heads.OrderBy(head => head.Age).Select(head => head.Latest.Subject).ToList();
        var description = Sentence("More has failed than is reported separately", subjects) + cluster.NextStep;
        return new(Outage.AlertOf(kind), cluster.ToString(), description, since, Names(subjects));
    }

    private static string Headline(Symptom symptom)
    {
        var (subject, cause) = (symptom.Subject, symptom.Cause.Message);
        return symptom.Kind switch
        {
            OutageKind.WorkloadUnavailable => $"{subject} has no ready replica: {cause}",
            OutageKind.RolloutStuck => $"The rollout of {subject} is stuck: {cause}",
            OutageKind.ReplicaFailing => $"{subject} has a failing replica: {cause}",
            _ when subject.Namespace.Length > 0 => $"{subject}: {cause}",
            _ => char.ToUpperInvariant(cause[0]) + cause[1..],
        };
    }

    private static string[] Names(IEnumerable<Subject> subjects) =>
        [.. subjects.Take(MaxNames).Select(subject => subject.ToString())];

    private static string Sentence(string title, List<Subject> subjects)
    {
        var rest = subjects.Count > MaxNames ? $" and {subjects.Count - MaxNames} more" : "";
        return subjects.Count == 0 ? "" : $"{title}: {string.Join(", ", Names(subjects))}{rest}. ";
    }
}
