namespace Trireme.Cluster.Notifications;

/// <summary>A problem of the cluster. There is at most one of each name, however many machines it concerns.</summary>
/// <param name="Name">The <c>alertname</c> label.</param>
/// <param name="Severity">critical, warning or info.</param>
/// <param name="Description">What is wrong and what to do.</param>
/// <param name="Since">When it was first seen.</param>
public sealed record Alert(string Name, string Severity, string Description, DateTimeOffset Since);

/// <summary>What one check found. A check that lacks its data makes no observation.</summary>
/// <param name="Name">The alert.</param>
/// <param name="Severity">Its severity.</param>
/// <param name="Problem">Null if all is well.</param>
/// <param name="Delay">How long the problem must last before the alert fires.</param>
internal sealed record Observation(string Name, string Severity, string? Problem, TimeSpan Delay = default);

/// <summary>The latest failure of a scheduled snapshot.</summary>
public sealed record SnapshotFailure(string Machine, DateTimeOffset Time, string Reason);
