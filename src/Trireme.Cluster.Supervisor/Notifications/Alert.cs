using System.Text.Json.Serialization;

namespace Trireme.Cluster.Notifications;

/// <summary>A problem of the cluster. There is at most one of each name and subject.</summary>
/// <param name="Name">The <c>alertname</c> label.</param>
/// <param name="Severity">critical, warning or info.</param>
/// <param name="Description">What is wrong and what to do.</param>
/// <param name="Since">When it was first seen.</param>
public sealed record Alert(string Name, string Severity, string Description, DateTimeOffset Since)
{
    /// <summary>The <c>subject</c> label. Only the alerts that 0.3.0 knows have none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Subject { get; init; }

    /// <summary>What fails with it. An addition is delivered like a new alert.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? Failing { get; init; }

    [JsonIgnore]
    public string Key => KeyOf(Name, Subject);

    internal static string KeyOf(string name, string? subject) => subject is null ? name : $"{name}/{subject}";
}

/// <summary>What one check found. A check that lacks its data makes no observation.</summary>
/// <param name="Name">The alert.</param>
/// <param name="Severity">Its severity.</param>
/// <param name="Problem">Null if all is well. Without a subject, that holds for every subject not observed.</param>
/// <param name="Delay">How long the problem must last before the alert fires.</param>
internal sealed record Observation(string Name, string Severity, string? Problem, TimeSpan Delay = default)
{
    public string? Subject { get; init; }

    public string[]? Failing { get; init; }

    /// <summary>When the problem began, if that was before this server saw it.</summary>
    public DateTimeOffset? Since { get; init; }

    public string Key => Alert.KeyOf(Name, Subject);
}

/// <summary>The latest failure of a scheduled snapshot.</summary>
public sealed record SnapshotFailure(string Machine, DateTimeOffset Time, string Reason);
