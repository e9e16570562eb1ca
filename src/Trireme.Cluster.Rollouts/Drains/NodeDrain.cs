using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Pods;
using Trireme.Client;

namespace Trireme.Cluster.Drains;

/// <summary>A pod that holds an automatic reboot up.</summary>
internal sealed record ProtectedPod(string Description, bool WillEnd);

/// <summary>Drains a cordoned node through the Eviction API, in steps that never block.</summary>
public sealed class NodeDrain(IApiClient client, TimeProvider time)
{
    private static readonly TimeSpan s_dependencyTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Describes the pods that nothing would recreate; null if there are none.</summary>
    public async Task<string?> FindUnmanagedAsync(string node, CancellationToken cancellationToken) =>
        FindUnmanaged(await ListEvictableAsync(node, cancellationToken));

    /// <summary>Describes a pod that may not be interrupted; null if there is none.</summary>
    internal async Task<ProtectedPod?> FindProtectedAsync(string node, CancellationToken cancellationToken) =>
        (
            from pod in await ListEvictableAsync(node, cancellationToken)
            where pod.HasStarted()
            let restriction = WorkloadPolicy.Of(pod).Interruption
            where restriction is not null
            let willEnd = WorkloadPolicy.Of(pod).RunsToCompletion || !pod.IsActive()
            orderby willEnd
            select new ProtectedPod(
                $"pod {NameOf(pod)} is not evicted automatically, because {restriction.Reason}",
                willEnd
            )
        ).FirstOrDefault();

    /// <summary>Records what runs on a node. Call it once, after the cordon.</summary>
    public async Task<DrainPlan> PlanAsync(string node, CancellationToken cancellationToken)
    {
        var pods = await ListAsync(node, cancellationToken);
        var owners = pods.Where(pod => pod.IsActive() && pod.IsReady())
            .Select(WorkloadState.OwnerOf)
            .OfType<Workload>()
            .Where(owner => owner.Kind is not ("Job" or "Node"))
            .Distinct();
        var states = await WorkloadState.ReadAsync(client, owners, cancellationToken);
        return new DrainPlan(
            [.. pods.Where(IsEvictable).Select(pod => pod.Metadata.Uid!)],
            states.ConvertAll(state => state.Workload with { Ready = state.Ready }),
            await new StorageCheck(client, time).CountCopiesAsync(node, cancellationToken)
        );
    }

    /// <summary>Evicts the pods that may go now, <paramref name="elapsed"/> after the start of the drain.</summary>
    /// <returns>What the drain waits for; null when the pods are gone and their replacements are ready.</returns>
    public async Task<string?> StepAsync(
        Node node,
        DrainPlan plan,
        TimeSpan elapsed,
        CancellationToken cancellationToken
    )
    {
        var pods = await ListEvictableAsync(node.Metadata.Name!, cancellationToken);
        pods.RemoveAll(pod => !plan.Pods.Contains(pod.Metadata.Uid!));
        var states = await WorkloadState.ReadAsync(client, plan.Workloads, cancellationToken);

        // A replacement may need a pod that only this node can run, such as a database on a local volume.
        // Waiting for it would then prolong the outage. Disruption budgets still apply.
        var mayBeDeadlocked =
            elapsed > s_dependencyTimeout && states.Exists(s => s is { Ready: 0, Unschedulable: > 0 });
        var paced = mayBeDeadlocked ? [] : states;

        // Pods with claims go last. They may be down until the node is back, so nothing else should block by then.
        var active = pods.FindAll(pod => pod.IsActive());
        var early = active.FindAll(pod => !pod.IsReady() || !HasClaim(pod));
        var due = early.Count > 0 || paced.Exists(state => state.Starting > 0) ? early : active;
        string? refusal = null;
        foreach (var group in due.GroupBy(WorkloadState.OwnerOf))
        {
            var allowed = paced.Find(s => (s.Workload with { Ready = 0 }) == group.Key)?.AllowedEvictions
                ?? int.MaxValue;
            refusal = await EvictAsync(group, allowed, cancellationToken) ?? refusal;
        }

        // A kubelet that is not ready cannot confirm that its pods have stopped.
        var remaining = due.FirstOrDefault() ?? pods.Find(pod => pod.IsActive() || node.IsReady());
        return refusal
            ?? paced.Find(state => state.Starting > 0)?.Summary
            ?? (remaining is null ? null : $"pod {NameOf(remaining)} is stopping");
    }

    internal static string NameOf(Pod pod) => $"{pod.Metadata.Namespace}/{pod.Metadata.Name}";

    internal static string? FindUnmanaged(List<Pod> pods)
    {
        var names = pods.Where(pod => pod.IsActive() && WorkloadState.OwnerOf(pod) is null).Select(NameOf).ToList();
        return names.Count == 0
            ? null
            : $"pods without a controller would be lost ({string.Join(", ", names)}): delete them, or use --force";
    }

    internal async Task<List<Pod>> ListEvictableAsync(string node, CancellationToken cancellationToken) =>
        [.. (await ListAsync(node, cancellationToken)).Where(IsEvictable)];

    /// <summary>The evictions that would be refused at present.</summary>
    internal async Task<List<string>> PreviewAsync(string node, CancellationToken cancellationToken)
    {
        List<string> refusals = [];
        var settings = await client.FindAsync<Namespace>(null, FailoverSwitches.NamespaceName, cancellationToken);
        foreach (var pod in await ListEvictableAsync(node, cancellationToken))
        {
            if (await TryEvictAsync(pod, isDryRun: true, cancellationToken) is { Text: var refusal })
            {
                var surges = FailoverSwitch.SurgeDrains.IsOn(settings?.Metadata) && DrainMark.AppliesTo(pod);
                refusals.Add(surges ? $"{refusal}, unless its replacement can start first" : refusal);
            }
        }

        return refusals;
    }

    /// <summary>What is worse than before the drain, now that the node is back; null if nothing is.</summary>
    internal async Task<string?> FindUnrecoveredAsync(
        Node node,
        DrainPlan plan,
        DateTimeOffset? backSince,
        CancellationToken cancellationToken
    )
    {
        var staysCordoned = node.Spec?.Unschedulable == true && !Cordon.IsOurs(node);
        var states = await WorkloadState.ReadAsync(client, plan.Workloads, cancellationToken);
        if (states.Find(s => staysCordoned && s.Unschedulable > 0 ? s.Starting > 0 : s.Ready < s.Wanted) is { } state)
        {
            return state.Summary;
        }

        var storage = new StorageCheck(client, time);
        return plan.StorageCopies is { } copies
            ? await storage.FindUnrecoveredAsync(node.Metadata.Name!, copies, backSince, cancellationToken)
            : null;
    }

    private static bool HasClaim(Pod pod) =>
        pod.Spec?.Volumes?.Exists(volume => volume.PersistentVolumeClaim is not null) == true;

    private static bool IsEvictable(Pod pod) =>
        !pod.IsTerminal()
        && WorkloadState.OwnerOf(pod)?.Kind != "DaemonSet"
        && pod.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) != true;

    private async Task<IReadOnlyList<Pod>> ListAsync(string node, CancellationToken cancellationToken)
    {
        var options = new ListOptions { FieldSelector = $"spec.nodeName={node}" };
        return (await client.ListAsync<Pod>(null, options, cancellationToken)).Items;
    }

    /// <summary>Evicts a workload's unready pods, and at most <paramref name="allowed"/> ready ones.</summary>
    private async Task<string?> EvictAsync(IEnumerable<Pod> pods, int allowed, CancellationToken cancellationToken)
    {
        string? lastRefusal = null;
        foreach (var pod in pods.OrderBy(pod => pod.IsReady()))
        {
            if (pod.IsReady() && allowed <= 0)
            {
                break;
            }

            var refusal = await TryEvictAsync(pod, isDryRun: false, cancellationToken);
            lastRefusal = refusal?.Text ?? lastRefusal;

            // An operator may protect its leader with a budget until the other replicas have left the node.
            // A pod that may run twice keeps its turn, because the refusal starts its replacement.
            var passesTurn = refusal is { IsByBudget: true } && !DrainMark.AppliesTo(pod);
            allowed -= pod.IsReady() && !passesTurn ? 1 : 0;
        }

        return lastRefusal;
    }

    private async Task<Refusal?> TryEvictAsync(Pod pod, bool isDryRun, CancellationToken cancellationToken)
    {
        var (space, name) = (pod.Metadata.Namespace, pod.Metadata.Name!);
        var eviction = new Eviction
        {
            Metadata = new() { Namespace = space, Name = name },
            DeleteOptions = new()
            {
                Preconditions = new() { Uid = pod.Metadata.Uid },
                DryRun = isDryRun ? ["All"] : null,
            },
        };
        try
        {
            await client.CreateSubresourceAsync<Eviction, Status>(
                Pod.Resource,
                space,
                name,
                "eviction",
                eviction,
                cancellationToken
            );
            return null;
        }
        catch (ApiException error)
        {
            // The cause names the disruption budget.
            var cause = error.Status.Details?.Causes?.FirstOrDefault();
            var text = $"cannot evict {NameOf(pod)}: {(cause?.Message ?? error.Message).TrimEnd('.')}";
            return error.IsNotFound || error.IsConflict ? null : new(text, cause?.Reason == "DisruptionBudget");
        }
    }

    private sealed record Refusal(string Text, bool IsByBudget);
}
