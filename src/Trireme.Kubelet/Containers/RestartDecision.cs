using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Containers;

/// <summary>Whether a container that does not run should be started (again).</summary>
internal static class RestartDecision
{
    /// <summary>Why a container waits that runs again once its whole pod has begun anew (KEP-5532).</summary>
    public const string RestartingAll = "RestartingAllContainers";

    /// <summary>Whether a container waits for its pod to begin anew: what it was before does not count.</summary>
    public static bool IsReset(ContainerStatus status) => status.State?.Waiting is { Reason: RestartingAll };

    /// <param name="pod">The pod; one that is being deleted restarts nothing.</param>
    /// <param name="container">Its container; its own restart policy and rules come before the pod's (KEP-5307).</param>
    /// <param name="latest">The newest container of this name, null when there was none yet.</param>
    public static bool ShouldStart(Pod pod, Container container, RuntimeContainer? latest)
    {
        if (pod.Metadata.DeletionTimestamp is not null)
        {
            return false;
        }

        return latest is null
            || latest.Status.State is Cri.V1.ContainerState.ContainerCreated or Cri.V1.ContainerState.ContainerUnknown
            || (latest.HasExited && RestartsAfter(pod, container, latest.Status.ExitCode));
    }

    /// <summary>Whether an exit with this code leads to a restart.</summary>
    public static bool RestartsAfter(Pod pod, Container container, int exitCode) => RuleFor(container, exitCode) is not null
        || (container.RestartPolicy ?? pod.RestartPolicyOrDefault()) switch
        {
            RestartPolicy.Never => false,
            RestartPolicy.OnFailure => exitCode != 0,
            _ => true,
        };

    /// <summary>A container whose exit starts the whole pod anew in its sandbox (KEP-5532); null when there is none.</summary>
    public static RuntimeContainer? RestartsAll(Pod pod, PodRuntimeStatus runtime) => pod.Metadata.DeletionTimestamp is not null ? null
        : pod.AllContainers().Where(c => runtime.Active(c.Name!) is { HasExited: true } ended && RuleFor(c, ended.Status.ExitCode)?.Action == ContainerRestartRuleAction.RestartAllContainers)
            .Select(c => runtime.Active(c.Name!)).FirstOrDefault();

    /// <summary>Whether a container of the pod may do so.</summary>
    public static bool MayRestartAll(Pod pod) =>
        pod.AllContainers().Any(c => c.RestartPolicyRules?.Exists(r => r.Action == ContainerRestartRuleAction.RestartAllContainers) == true);

    /// <summary>The first of a container's own rules that an exit code meets.</summary>
    private static ContainerRestartRule? RuleFor(Container container, int exitCode)
    {
        foreach (var rule in container.RestartPolicyRules ?? [])
        {
            var listed = rule.ExitCodes?.Values?.Contains(exitCode) == true;
            var applies = rule.ExitCodes?.Operator switch
            {
                ContainerRestartRuleOnExitCodesOperator.In => listed,
                ContainerRestartRuleOnExitCodesOperator.NotIn => !listed,
                _ => false,
            };
            if (applies)
            {
                return rule;
            }
        }

        return null;
    }
}
