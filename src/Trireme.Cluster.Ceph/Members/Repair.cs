namespace Trireme.Cluster.Members;

/// <summary>How far the repair of a placement group has come. An earlier stage needs more attention.</summary>
internal enum RepairStage
{
    Ambiguous,
    Waiting,
    Examining,
    Requested,
}

/// <summary>The repair of one damaged placement group.</summary>
internal sealed record Repair(string Group, RepairStage Stage)
{
    /// <summary>Why the disruption gate makes it wait.</summary>
    public string? Refusal { get; init; }

    public long? JudgedAt { get; init; }

    public long? ScrubbedAt { get; init; }

    public string Description =>
        Stage switch
        {
            RepairStage.Waiting => $"Waiting to repair placement group {Group}: {Refusal}",
            RepairStage.Requested => $"Placement group {Group} is damaged, and its repair was requested",
            RepairStage.Examining => $"Placement group {Group} is damaged, and its copies are being compared",
            _ => $"Placement group {Group} is damaged, and no copy is known to be good",
        };
}
