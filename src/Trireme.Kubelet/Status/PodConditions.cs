using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Containers;

namespace Trireme.Kubelet.Status;

/// <summary>The conditions of a pod that its kubelet owns; all others are kept as they are.</summary>
internal static class PodConditions
{
    private const string PodCompleted = "PodCompleted";

    private static readonly string[] s_owned =
    [
        PodConditionType.PodReadyToStartContainers, PodConditionType.Initialized, PodConditionType.Ready, PodConditionType.ContainersReady,
        PodConditionType.PodScheduled, PodConditionType.PodResizePending, PodConditionType.PodResizeInProgress,
        PodConditionType.AllContainersRestarting,
    ];

    private const string TerminationByKubelet = "TerminationByKubelet";

    /// <summary>Whether the kubelet is the one who sets a condition.</summary>
    public static bool IsOwned(string? type) => s_owned.Contains(type);

    /// <summary>Whether a condition of a pod's status comes from its kubelet, although others set such ones too.</summary>
    public static bool IsOurs(PodCondition condition) =>
        IsOwned(condition.Type) || condition is { Type: PodConditionType.DisruptionTarget, Reason: TerminationByKubelet };

    /// <summary>The readiness gates whose conditions are not true. Others set these, in the API: the status that this kubelet made last knows nothing of it.</summary>
    public static IEnumerable<string?> ClosedGates(Pod pod) =>
        pod.Spec?.ReadinessGates?.Select(g => g.ConditionType).Where(gate => pod.Status?.Conditions?.FirstOrDefault(c => c.Type == gate)?.Status != ConditionStatus.True) ?? [];

    public static List<PodCondition> Of(Pod pod, PodStatus status, PodStatusInput input)
    {
        var containers = ContainersReady(pod, status);
        var conditions = new List<PodCondition>
        {
            ReadyToStart(pod, input),
            Initialized(pod, status),
            Ready(pod, status, containers),
            containers,
            new() { Type = PodConditionType.PodScheduled, Status = ConditionStatus.True },
        };
        if (input.Failure is { IsDisruption: true } failure)
        {
            conditions.Add(new()
            {
                Type = PodConditionType.DisruptionTarget, Status = ConditionStatus.True, Reason = TerminationByKubelet, Message = failure.Message,
            });
        }

        if (RestartDecision.MayRestartAll(pod))
        {
            conditions.Add(RestartingAll(pod, status, input));
        }

        conditions.ForEach(c => c.ObservedGeneration = pod.Metadata.Generation);
        conditions.AddRange(input.ResizeConditions);
        foreach (var condition in conditions)
        {
            var old = input.Old?.Conditions?.FirstOrDefault(c => c.Type == condition.Type);
            condition.LastTransitionTime = old?.Status == condition.Status ? old?.LastTransitionTime ?? input.Now : input.Now;
        }

        conditions.AddRange((input.Old?.Conditions ?? []).Where(c => !IsOwned(c.Type) && !conditions.Exists(own => own.Type == c.Type)));
        return conditions;
    }

    private static PodCondition RestartingAll(Pod pod, PodStatus status, PodStatusInput input)
    {
        var condition = new PodCondition { Type = PodConditionType.AllContainersRestarting, Status = ConditionStatus.False };
        if (status.Phase is PodPhase.Succeeded or PodPhase.Failed)
        {
            condition.Reason = status.Phase == PodPhase.Succeeded ? PodCompleted : "PodFailed";
        }
        else if (RestartDecision.RestartsAll(pod, input.Runtime) is not null)
        {
            (condition.Status, condition.Reason, condition.Message) = (ConditionStatus.True, "RestartAllContainersStarted", "container exited with restart policy rule");
        }

        return condition;
    }

    private static PodCondition ReadyToStart(Pod pod, PodStatusInput input)
    {
        var ready = input.Runtime.SandboxReady && (pod.Spec?.HostNetwork == true || input.Runtime.IPs.Count > 0);
        return new PodCondition { Type = PodConditionType.PodReadyToStartContainers, Status = Text(ready) };
    }

    private static PodCondition Initialized(Pod pod, PodStatus status)
    {
        var incomplete = pod.InitContainers().Where(c => !IsDone(c)).Select(c => c.Name!).ToList();
        var begun = PodPhases.HasBegun(status);
        if (incomplete.Count == 0 || begun || status.Phase == PodPhase.Succeeded)
        {
            return new PodCondition
            {
                Type = PodConditionType.Initialized,
                Status = ConditionStatus.True,
                Reason = status.Phase == PodPhase.Succeeded ? PodCompleted : null,
            };
        }

        return new PodCondition
        {
            Type = PodConditionType.Initialized,
            Status = ConditionStatus.False,
            Reason = "ContainersNotInitialized",
            Message = $"containers with incomplete status: [{string.Join(' ', incomplete)}]",
        };

        bool IsDone(Container container)
        {
            var init = status.InitContainerStatuses?.FirstOrDefault(s => s.Name == container.Name);
            return container.IsSidecar() ? init?.Started == true : init?.State?.Terminated is { ExitCode: 0 };
        }
    }

    private static PodCondition ContainersReady(Pod pod, PodStatus status)
    {
        var condition = new PodCondition { Type = PodConditionType.ContainersReady, Status = ConditionStatus.False };
        if (status.Phase is PodPhase.Succeeded)
        {
            condition.Reason = PodCompleted;
            return condition;
        }

        if (status.Phase is PodPhase.Failed)
        {
            condition.Reason = "PodFailed";
            return condition;
        }

        var unready = pod.InitContainers().Where(c => c.IsSidecar()).Where(c => !IsReady(status.InitContainerStatuses, c))
            .Concat(pod.Containers().Where(c => !IsReady(status.ContainerStatuses, c))).Select(c => c.Name!).ToList();
        if (unready.Count == 0)
        {
            condition.Status = ConditionStatus.True;
            return condition;
        }

        condition.Reason = "ContainersNotReady";
        condition.Message = $"containers with unready status: [{string.Join(' ', unready)}]";
        return condition;
    }

    private static PodCondition Ready(Pod pod, PodStatus status, PodCondition containers)
    {
        if (containers.Status != ConditionStatus.True)
        {
            return new PodCondition
            {
                Type = PodConditionType.Ready,
                Status = ConditionStatus.False,
                Reason = containers.Reason,
                Message = containers.Message,
            };
        }

        var missing = ClosedGates(pod).ToList();
        return missing.Count == 0
            ? new PodCondition { Type = PodConditionType.Ready, Status = ConditionStatus.True }
            : new PodCondition
            {
                Type = PodConditionType.Ready,
                Status = ConditionStatus.False,
                Reason = "ReadinessGatesNotReady",
                Message = string.Join(", ", missing.Select(m => $"the status of pod readiness gate \"{m}\" is not \"True\", but False")),
            };
    }

    private static bool IsReady(List<ContainerStatus>? statuses, Container container) =>
        statuses?.FirstOrDefault(s => s.Name == container.Name)?.Ready == true;

    private static string Text(bool value) => value ? ConditionStatus.True : ConditionStatus.False;
}
