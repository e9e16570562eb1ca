using System.Security.Cryptography;
using System.Text.Json.Serialization;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Turns;

[JsonConverter(typeof(JsonStringEnumConverter<RolloutState>))]
public enum RolloutState
{
    /// <summary>No server has checked it yet.</summary>
    Pending,
    Running,
    Done,
    Failed,
    Cancelled,
}

[JsonConverter(typeof(JsonStringEnumConverter<TurnPhase>))]
public enum TurnPhase
{
    Waiting,
    Draining,

    /// <summary>The machine has permission to disrupt itself.</summary>
    Acting,

    /// <summary>The machine is healthy and uncordoned. Its workloads and storage must recover.</summary>
    Verifying,
    Done,
    Skipped,
    Failed,
}

/// <summary>One machine's part of a rollout.</summary>
public sealed record Turn(string Machine)
{
    public TurnPhase Phase { get; init; }

    /// <summary>When the phase began, by a server's clock.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>What it waits for, or why it failed or was skipped.</summary>
    public string? Message { get; init; }

    /// <summary>The machine's boot ID when the rollout began. Only this boot may be ended.</summary>
    public string? Boot { get; init; }

    /// <summary>What ran on the node; set from the cordon to the end of the turn.</summary>
    public DrainPlan? Drain { get; init; }

    [JsonIgnore]
    public bool HasEnded => Phase is TurnPhase.Done or TurnPhase.Skipped or TurnPhase.Failed;

    [JsonIgnore]
    public bool IsInProgress => !HasEnded && Phase != TurnPhase.Waiting;
}

/// <summary>A disruption of machines, one at a time. Stored and printed as JSON: only add fields.</summary>
/// <remarks>Properties with defaults have setters, as the JSON source generator resets absent init-only ones.</remarks>
public sealed record Rollout
{
    public const string Reboot = "Reboot";
    public const string Settings = "Settings";
    public const string Upgrade = "Upgrade";
    public const string CaRotation = "CARotation";
    public const int DefaultTimeoutSeconds = 15 * 60;
    public const int MaxTimeoutSeconds = 24 * 60 * 60;

    public required string Id { get; init; }

    /// <summary>Selects the action that machines run. A string, because a newer release may add kinds.</summary>
    public required string Kind { get; init; }

    public required string Cause { get; init; }

    /// <summary>Passed to the action. Every node can read it.</summary>
    public string Argument { get; set; } = "";

    /// <summary>After a failure, the machines that had a turn get another with this argument.</summary>
    public string? RevertArgument { get; init; }

    public bool SkipsUnavailable { get; init; }

    /// <summary>Whether a machine may have its turn although the API cannot work without it.</summary>
    public bool AllowsDowntime { get; init; }

    /// <summary>Whether turns leave etcd alone, so that they need not wait for a member that is down.</summary>
    public bool KeepsEtcdRunning { get; init; }

    /// <summary>Whether pods without a controller may be evicted.</summary>
    public bool Force { get; init; }

    /// <summary>Whether the machines requested it themselves.</summary>
    public bool Automatic { get; init; }

    /// <summary>The limit for each phase of each turn.</summary>
    public int TimeoutSeconds { get; set; } = DefaultTimeoutSeconds;

    /// <summary>In order. In a pending rollout, empty means all machines.</summary>
    public IReadOnlyList<Turn> Turns { get; set; } = [];

    public RolloutState State { get; init; }

    public bool IsReverting { get; init; }

    public bool IsCancelling { get; init; }

    /// <summary>Why it stopped or is reverting.</summary>
    public string? Message { get; init; }

    /// <summary>The datastore's revision when it was started, or when its own instruction last changed.</summary>
    public long Revision { get; init; }

    [JsonIgnore]
    public bool IsActive => State is RolloutState.Pending or RolloutState.Running;

    [JsonIgnore]
    public bool IsReboot => Kind == Reboot;

    /// <summary>The turn that is in progress or next.</summary>
    [JsonIgnore]
    public Turn? Current => State == RolloutState.Running ? Turns.FirstOrDefault(turn => !turn.HasEnded) : null;

    /// <summary>What messages call it.</summary>
    [JsonIgnore]
    public string Title =>
        Kind switch
        {
            Reboot => "reboot",
            Upgrade => "upgrade",
            CaRotation => "CA rotation",
            _ => $"{Kind.ToLowerInvariant()} rollout",
        };

    /// <summary>Whether machines follow an upgrade order or a CA plan, and its turns only show the progress.</summary>
    internal bool HasOwnInstruction => Kind is Upgrade or CaRotation;

    internal string InProgressMessage => $"{(Kind == Upgrade ? "an" : "a")} {Title} is in progress";

    /// <summary>A machine acts at most once for each value.</summary>
    internal string TurnId => IsReverting ? $"{Id}-revert" : Id;

    public static string NewId() => RandomNumberGenerator.GetHexString(12, lowercase: true);

    /// <summary>The state of a turn, for people.</summary>
    public string Describe(Turn turn)
    {
        var phase = turn.Phase switch
        {
            TurnPhase.Acting when IsReboot => "rebooting",
            TurnPhase.Acting when Kind == Upgrade => "upgrading",
            TurnPhase.Acting => IsReverting ? "reverting" : "applying",
            TurnPhase.Done when IsReverting => "reverted",
            _ => turn.Phase.ToString().ToLowerInvariant(),
        };
        return turn.Message is null ? phase : $"{phase} ({turn.Message})";
    }

    /// <summary>Whether it came back with a snapshot. A restore makes the revision jump.</summary>
    internal bool IsRestoredAt(long revision) => revision - Revision >= StoreSuccession.Margin;

    internal Rollout With(Turn turn) =>
        this with
        {
            Turns = [.. Turns.Select(other => other.Machine == turn.Machine ? turn : other)],
        };
}
