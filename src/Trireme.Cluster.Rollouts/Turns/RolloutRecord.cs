using System.Text.Json;

namespace Trireme.Cluster.Turns;

/// <summary>All that the cluster stores about rollouts.</summary>
internal sealed record RolloutRecord
{
    /// <summary>The last reboot or settings rollout.</summary>
    public Rollout? Latest { get; init; }

    /// <summary>Kept for a command that has not seen its end yet.</summary>
    public Rollout? Previous { get; init; }

    /// <summary>The last upgrade and CA rotation, by kind. Release 0.3.0 would give turns for them as the latest.</summary>
    public Dictionary<string, Rollout>? Progress { get; init; }

    /// <summary>Why a reboot failed. It suspends automatic reboots until an operator cancels or reboots.</summary>
    public string? RebootFailure { get; init; }

    /// <summary>The argument of the last automatic rollout, by <see cref="AttemptKey"/>.</summary>
    public Dictionary<string, string> Attempts { get; set; } = [];

    public static string AttemptKey(string kind, string machine) => $"{kind}/{machine}";

    /// <summary>A missing or damaged record is empty.</summary>
    public static RolloutRecord Parse(string? json)
    {
        var record = TurnJson.TryRead(json, TurnJson.Default.RolloutRecord);
        if (record is null || !IsValid(record.Latest) || !IsValid(record.Previous))
        {
            return new();
        }

        var isProgressValid = record.Progress?.All(p => p.Value?.Kind == p.Key && IsValid(p.Value)) != false;
        return isProgressValid ? record : record with { Progress = null };
    }

    public string ToJson() => JsonSerializer.Serialize(this, TurnJson.Default.RolloutRecord);

    public RolloutRecord Start(Rollout rollout, long revision)
    {
        var attempts = new Dictionary<string, string>(Attempts);
        foreach (var turn in rollout.Automatic ? rollout.Turns : [])
        {
            attempts[AttemptKey(rollout.Kind, turn.Machine)] = rollout.Argument;
        }

        return this with
        {
            Latest = rollout with { Revision = revision },
            Previous = Latest,
            Attempts = attempts,
        };
    }

    public RolloutRecord Update(Rollout rollout)
    {
        if (rollout.HasOwnInstruction)
        {
            return this with { Progress = new(Progress ?? []) { [rollout.Kind] = rollout } };
        }

        var updated = this with { Latest = rollout };
        var done = rollout.Turns.Where(t => t.Phase == TurnPhase.Done).Select(t => AttemptKey(rollout.Kind, t.Machine));
        return rollout switch
        {
            { IsReboot: true, State: RolloutState.Failed }
                when rollout.Automatic || rollout.Turns.Any(t => t.HasEnded) => updated with
            {
                RebootFailure = rollout.Message,
            },

            // Its attempts are kept, so that a machine that keeps asking reboots only once in each window.
            { IsReboot: true, State: RolloutState.Done } => updated with { RebootFailure = null },
            { State: RolloutState.Done } => updated with
            {
                Attempts = Attempts.ExceptBy(done, a => a.Key).ToDictionary(),
            },
            _ => updated,
        };
    }

    // The serializer does not check list items for null.
    private static bool IsValid(Rollout? rollout) =>
        rollout is null
        || (
            rollout.TimeoutSeconds is > 0 and <= Rollout.MaxTimeoutSeconds
            && rollout.Turns.All(turn => turn is not null && turn.Drain?.Workloads.Any(w => w is null) != true)
        );
}
