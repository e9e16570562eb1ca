using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Controllers.Deployments;

namespace Trireme.Controllers.Outages;

/// <summary>What Deployments, StatefulSets and DaemonSets have in common.</summary>
internal sealed record WorkloadState(Subject Subject, ObjectMeta Metadata, PodSpec? Template)
{
    public int Desired { get; init; }

    public int Existing { get; init; }

    public int Ready { get; init; }

    public int Updated { get; init; }

    public int MinReadySeconds { get; init; }

    public long ObservedGeneration { get; init; }

    /// <summary>Why its controller cannot go on, if it says so.</summary>
    public string? Failure { get; init; }

    public bool IsRolledBack { get; init; }

    public bool IsTroubled =>
        Metadata.DeletionTimestamp is null && Desired > 0 && (Ready < Desired || Failure is not null || IsUnprocessed);

    public bool IsUnprocessed => ObservedGeneration < Metadata.Generation;

    /// <summary>How long its probes allow a container to start.</summary>
    public TimeSpan StartupTime => ProbeTimes.Startup(Template);

    public static WorkloadState Of(Deployment deployment) =>
        new(Subject.Of(deployment), deployment.Metadata, deployment.Spec?.Template?.Spec)
        {
            Desired = deployment.Spec?.Replicas ?? 1,
            Existing = deployment.Status?.Replicas ?? 0,
            Ready = deployment.Status?.ReadyReplicas ?? 0,
            Updated = deployment.Status?.UpdatedReplicas ?? 0,
            ObservedGeneration = deployment.Status?.ObservedGeneration ?? 0,
            IsRolledBack = DeploymentConditions.Find(deployment.Status, Fallback.RolledBack) is not null,
            Failure = (
                DeploymentConditions.Find(deployment.Status, DeploymentConditionType.ReplicaFailure)
                ?? deployment.Status?.Conditions?.Find(condition => condition.Reason == DeploymentConditions.TimedOut)
            )?.Message,
        };

    public static WorkloadState Of(StatefulSet set) =>
        new(Subject.Of(set), set.Metadata, set.Spec?.Template?.Spec)
        {
            Desired = set.Spec?.Replicas ?? 1,
            Existing = set.Status?.Replicas ?? 0,
            Ready = set.Status?.ReadyReplicas ?? 0,
            Updated = set.Status?.UpdatedReplicas ?? 0,
            MinReadySeconds = set.Spec?.MinReadySeconds ?? 0,
            ObservedGeneration = set.Status?.ObservedGeneration ?? 0,
        };

    public static WorkloadState Of(DaemonSet set) =>
        new(Subject.Of(set), set.Metadata, set.Spec?.Template?.Spec)
        {
            Desired = set.Status?.DesiredNumberScheduled ?? 0,
            Existing = set.Status?.CurrentNumberScheduled ?? 0,
            Ready = set.Status?.NumberReady ?? 0,
            Updated = set.Status?.UpdatedNumberScheduled ?? 0,
            ObservedGeneration = set.Status?.ObservedGeneration ?? 0,
        };
}
