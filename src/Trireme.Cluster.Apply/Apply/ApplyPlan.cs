using System.Text.Json.Serialization;

namespace Trireme.Cluster.Apply;

/// <summary>The kinds of step, in the order in which they run.</summary>
public enum ApplyAction
{
    /// <summary>Removes a machine that is gone. It comes first because it would block every rollout.</summary>
    Forget,

    /// <summary>Comes before <see cref="Install"/>, or a restart would switch binaries outside the rollout.</summary>
    Upgrade,
    Install,
    Create,

    /// <summary>Makes the cluster require the file's key for every later upgrade.</summary>
    Trust,

    /// <summary>Comes before <see cref="Join"/>, so that new machines start with the settings.</summary>
    Configure,
    Join,

    /// <summary>Changes a section. It comes after <see cref="Join"/>, because disks need their nodes.</summary>
    Update,
    Demote,
    Remove,

    /// <summary>Takes the place of <see cref="Create"/>. What follows it is planned again.</summary>
    Restore,

    /// <summary>Fills the volumes of a restored cluster.</summary>
    Refill,

    /// <summary>Installs an entry of <c>applications</c> from the workstation.</summary>
    Deploy,
}

/// <param name="Action">Its kind.</param>
/// <param name="Host">Null for the whole cluster.</param>
/// <param name="Description">For people. It holds no secret.</param>
public sealed record ApplyStep(ApplyAction Action, string? Host, string Description);

/// <param name="Host">Null for the whole cluster.</param>
/// <param name="Message">The cause, then the fix.</param>
public sealed record ApplyFinding(string? Host, string Message);

public enum DriftKind
{
    /// <summary>The file set it, and something else has changed it since. The plan sets it back.</summary>
    Changed,

    /// <summary>It differs from the default, and the file does not mention it. It stays.</summary>
    Unmanaged,

    /// <summary>The cluster has the file's value, but an edit on this host hides it. It stays.</summary>
    Overridden,
}

/// <summary>A difference that no edit of the file explains.</summary>
/// <param name="Kind">Its kind.</param>
/// <param name="Host">Null for the whole cluster.</param>
/// <param name="Key">A setting, or <c>SECTION.FIELD[/ENTRY]</c>.</param>
/// <param name="Message">For people. It holds no secret.</param>
public sealed record ApplyDrift(DriftKind Kind, string? Host, string Key, string Message);

/// <summary>What a run would do. With any problem it does nothing.</summary>
public sealed record ApplyPlan(
    IReadOnlyList<ApplyStep> Steps,
    IReadOnlyList<ApplyFinding> Problems,
    IReadOnlyList<ApplyFinding> Warnings
)
{
    public IReadOnlyList<ApplyDrift> Drift { get; init; } = [];
}

public enum ApplyResult
{
    Refused,
    DryRun,
    Unchanged,
    Applied,
    Failed,
}

/// <summary>The JSON of <c>trireme cluster apply -o json</c>; fields are only ever added.</summary>
public sealed record ApplyReport(string Cluster, ApplyResult Result, ApplyPlan Plan)
{
    public string? Error { get; init; }

    /// <summary>The path of the kubeconfig, once it has this cluster's context.</summary>
    public string? Kubeconfig { get; init; }

    /// <summary>The path of the recovery key, until the user has moved it.</summary>
    public string? RecoveryKeyFile { get; init; }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    WriteIndented = true,
    UseStringEnumConverter = true
)]
[JsonSerializable(typeof(ApplyReport))]
public sealed partial class ApplyReportJson : JsonSerializerContext;
