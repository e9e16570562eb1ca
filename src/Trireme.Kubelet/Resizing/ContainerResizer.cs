using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Resizing;

/// <summary>Gives running containers the resources that their pod has been given, without a restart.</summary>
/// <remarks>
/// A container's limits must fit into its pod's at any moment: the pod's cgroup grows first and shrinks last, and of the containers those that give come before
/// those that take.
/// </remarks>
internal sealed class ContainerResizer(ICri cri, ICgroupManager cgroups, RuntimeConfigFactory configs)
{
    /// <summary>Resizes what runs and need not restart, and lets the pod's cgroup grow. <see cref="Finish"/> is due once restarts are done.</summary>
    /// <param name="pod">The pod as it was given resources.</param>
    /// <param name="runtime">The pod at the runtime.</param>
    /// <param name="isResized">Whether the pod's own amounts may differ though its containers' do not.</param>
    /// <param name="cancellationToken">Ends it between two containers.</param>
    /// <returns>Why it was not done; null when it was, or nothing was to do.</returns>
    public async Task<string?> ApplyAsync(Pod pod, PodRuntimeStatus runtime, bool isResized, CancellationToken cancellationToken)
    {
        List<(Container Spec, RuntimeContainer Running)> changed =
        [
            .. pod.AllContainers().Select(c => (Spec: c, Running: runtime.Active(c.Name!)!))
                .Where(c => c.Running is { IsRunning: true } && !ActualResources.AreApplied(c.Spec, c.Running) && !ActualResources.NeedRestart(c.Spec, c.Running))
                .OrderBy(c => PodQos.CgroupOf(c.Spec).MemoryLimit - c.Running.Status.Resources.Linux.MemoryLimitInBytes),
        ];
        if ((changed.Count == 0 && !isResized) || !runtime.SandboxReady)
        {
            return null;
        }

        try
        {
            if (await BelowUsageAsync(pod, changed, cancellationToken) is { } problem)
            {
                return problem;
            }

            cgroups.EnsurePod(pod, onlyGrow: true);
            foreach (var (spec, running) in changed)
            {
                await cri.UpdateContainerResourcesAsync(running.Id, configs.Resources(pod, spec), cancellationToken);
            }

            return null;
        }
        catch (CriException e)
        {
            return e.Message;
        }
    }

    /// <summary>Takes from the pod's cgroup what no container of it has any more.</summary>
    public void Finish(Pod pod) => cgroups.EnsurePod(pod);

    /// <summary>The kernel would kill a container whose limit falls below what it uses.</summary>
    private async Task<string?> BelowUsageAsync(Pod pod, List<(Container Spec, RuntimeContainer Running)> changed, CancellationToken cancellationToken)
    {
        var problems = new List<string>();
        var shrinking = changed.Where(c => PodQos.CgroupOf(c.Spec).MemoryLimit is var limit and > 0
            && (c.Running.Status.Resources.Linux.MemoryLimitInBytes is var before && (before <= 0 || limit < before))).ToList();
        if (shrinking.Count > 0)
        {
            var usage = (await cri.ListContainerStatsAsync(cancellationToken)).ToLookup(s => s.Attributes?.Id, s => (long)(s.Memory?.UsageBytes?.Value ?? s.Memory?.WorkingSetBytes?.Value ?? 0));
            foreach (var (spec, running) in shrinking)
            {
                if (PodQos.CgroupOf(spec).MemoryLimit is var limit && usage[running.Id].FirstOrDefault() is var used && used >= limit)
                {
                    problems.Add($"attempting to set container \"{spec.Name}\" memory limit ({limit}) below current usage ({used})");
                }
            }
        }

        if (problems.Count == 0 && PodQos.CgroupOf(pod).MemoryLimit is var whole and > 0 && cgroups.MemoryWorkingSet(pod.Uid()) is { } all && all >= whole)
        {
            problems.Add($"attempting to set pod memory limit ({whole}) below current usage ({all})");
        }

        return problems.Count switch { 0 => null, 1 => problems[0], _ => $"[{string.Join(", ", problems)}]" };
    }
}
