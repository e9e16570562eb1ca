using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Whose claims are backed up at one instant.</summary>
internal enum BackupUnit
{
    Pod,
    Workload,
}

/// <summary>The pods that write to some claims of one namespace, and the means to keep them still for a backup.</summary>
internal sealed class VolumeWriters(IApiClient client, BackupContext context, IReadOnlyList<BackupSource> sources)
{
    private static readonly TimeSpan s_defaultFreeze = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_flushTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxFreeze = TimeSpan.FromMinutes(1);

    private readonly string _session = $"session={Guid.NewGuid():N}";

    /// <summary>A doubt that is known beforehand.</summary>
    public string? Caveat { get; init; }

    /// <summary>Told when the backup begins and ceases to wait for the pods' hooks.</summary>
    public Action<bool> IsWaitingForHooks { get; init; } = _ => { };

    /// <summary>Sorts claims into those that belong together.</summary>
    /// <remarks>
    /// One pod's do, as a database's data and its log. So do those of its replicas, because a standby that is restored
    /// ahead of its leader cannot follow it. A shared volume stays alone, or it would tie all others together.
    /// </remarks>
    public static List<List<ClaimedVolume>> Group(
        IEnumerable<ClaimedVolume> claims,
        IEnumerable<Pod> pods,
        BackupUnit unit
    )
    {
        var groups = claims.Select(claim => new List<ClaimedVolume> { claim }).ToList();
        foreach (
            var writers in pods.GroupBy(pod => (unit == BackupUnit.Workload ? ControllerOf(pod) : null) ?? UidOf(pod))
        )
        {
            var used = groups.FindAll(group =>
                group.Exists(claim => !claim.Source.IsShared && writers.Any(pod => Writes(pod, claim.Source)))
            );
            foreach (var other in used.Skip(1))
            {
                used[0].AddRange(other);
                groups.Remove(other);
            }
        }

        return groups;
    }

    /// <summary>Runs the pods' hooks around a capture, and freezes them where snapshots alone are not enough.</summary>
    /// <param name="capture">Gets the length of the freeze; null if there is none.</param>
    /// <param name="cancellationToken">The nodes then release the pods by themselves.</param>
    /// <returns>The reasons why the copy may be inconsistent.</returns>
    public async Task<IReadOnlyList<string>> WhileQuietAsync(
        Func<TimeSpan?, Task> capture,
        CancellationToken cancellationToken
    )
    {
        var pods = await ListAsync(cancellationToken);
        var hasOldNode = false;
        foreach (var name in pods.Select(pod => pod.Spec!.NodeName!).Distinct())
        {
            await TryAsync([], async () =>
                hasOldNode |= !(await context.Nodes.FindAsync(name, cancellationToken)).HasSessions
            );
        }

        return hasOldNode
            ? await BackupLock.Backups.GetAsync(
                client,
                context,
                stop => WhileQuietAsync(pods, capture, stop),
                cancellationToken
            )
            : await WhileQuietAsync(pods, capture, cancellationToken);
    }

    private async Task<IReadOnlyList<string>> WhileQuietAsync(
        List<Pod> pods,
        Func<TimeSpan?, Task> capture,
        CancellationToken cancellationToken
    )
    {
        var needsFreeze = sources is not [{ Node: null }];
        var toFreeze = needsFreeze ? pods : [];
        var problems = new List<string>();
        var holds = new ConcurrentBag<Hold>();
        try
        {
            var nodes = pods.Where(BackupHook.IsDeclaredBy).GroupBy(pod => pod.Spec!.NodeName!);
            await AwaitHooksAsync(
                nodes.Select(node => TryAsync(problems, () => RunPreHooksAsync(node, holds, cancellationToken)))
            );
            await Task.WhenAll(sources.Select(source => FlushAsync(source, pods, cancellationToken)));
            var isCoveredByHooks = problems.Count == 0 && toFreeze.TrueForAll(BackupHook.IsDeclaredBy);
            var doubts = await CaptureFrozenAsync(toFreeze, capture, cancellationToken);
            if (needsFreeze && (await ListAsync(cancellationToken)).ExceptBy(pods.Select(UidOf), UidOf).Any())
            {
                (isCoveredByHooks, doubts) = (false, ["a pod started meanwhile"]);
            }

            problems.AddRange(isCoveredByHooks ? [] : doubts.Select(doubt => $"the copy may be torn: {doubt}"));
            await AwaitHooksAsync(
                holds.Select(hold => TryAsync(problems, () => RunPostHooksAsync(hold, cancellationToken)))
            );
            return Caveat is null ? problems : [.. problems, Caveat];
        }
        finally
        {
            await Task.WhenAll(holds.Select(hold => hold.Answers.BaseStream.DisposeAsync().AsTask()));
        }
    }

    private static string UidOf(Pod pod) => pod.Metadata.Uid!;

    private static string? ControllerOf(Pod pod) =>
        pod.Metadata.OwnerReferences?.Find(owner => owner.Controller == true)?.Uid;

    private static string QueryOf(IEnumerable<Pod> pods) => string.Join('&', pods.Select(pod => $"pod={UidOf(pod)}"));

    internal static bool Writes(Pod pod, BackupSource source) =>
        pod is { Spec: { NodeName.Length: > 0, Volumes: { } volumes }, Status.Phase: not ("Succeeded" or "Failed") }
        && pod.Metadata.Namespace == source.Namespace
        && volumes.Exists(volume =>
            VolumeClaims.NameOf(pod, volume) == source.Claim && volume.PersistentVolumeClaim?.ReadOnly != true
        );

    // A backup with a warning is better than none.
    private static async Task TryAsync(List<string> problems, Func<Task> step)
    {
        try
        {
            await step();
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            lock (problems)
            {
                problems.Add(error.Message);
            }
        }
    }

    private static async Task ReadProblemsAsync(Hold hold, CancellationToken cancellationToken)
    {
        var line = await hold.Answers.ReadLineAsync(cancellationToken);
        if (line is not "")
        {
            throw new BackupException(line ?? $"the node {hold.Node.Name} did not report on its hooks");
        }
    }

    private async Task AwaitHooksAsync(IEnumerable<Task> hooks)
    {
        IsWaitingForHooks(true);
        try
        {
            await Task.WhenAll(hooks);
        }
        finally
        {
            IsWaitingForHooks(false);
        }
    }

    private async Task RunPostHooksAsync(Hold hold, CancellationToken cancellationToken)
    {
        await hold.Node.AskAsync($"resume?{_session}", cancellationToken);
        await ReadProblemsAsync(hold, cancellationToken);
    }

    private async Task<List<Pod>> ListAsync(CancellationToken cancellationToken) =>
        (await client.ListAsync<Pod>(sources[0].Namespace, null, cancellationToken)).Items.FindAll(pod =>
            sources.Any(source => Writes(pod, source))
        );

    // An image's snapshot lacks what its node has not written back yet, such as a file that was saved seconds ago.
    private async Task FlushAsync(BackupSource source, List<Pod> pods, CancellationToken cancellationToken)
    {
        var writer = pods.Find(pod => pod.Status?.Phase == "Running" && Writes(pod, source));
        if (writer is null || source is not { IsImage: true, VolumeMode: not PersistentVolumeMode.Block })
        {
            return;
        }

        using var deadline = new CancellationTokenSource(s_flushTimeout, context.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            var node = await context.Nodes.FindAsync(writer.Spec!.NodeName!, stop.Token);
            await node.AskAsync($"flush/{source.Volume}?{QueryOf([writer])}", stop.Token);
        }
        catch (Exception error)
            when (!cancellationToken.IsCancellationRequested
                && (error is OperationCanceledException || ExpectedFailure.Is(error))
            )
        {
            // The backup is still as good as the volume after a power cut.
            context.Report($"The cached writes of {source.Claim} were not flushed: {error.Message}");
        }
    }

    private async Task RunPreHooksAsync(
        IGrouping<string, Pod> pods,
        ConcurrentBag<Hold> holds,
        CancellationToken cancellationToken
    )
    {
        var node = await context.Nodes.FindAsync(pods.Key, cancellationToken);
        var hold = new Hold(
            node,
            new(await node.OpenAnswerAsync($"hooks?{QueryOf(pods)}&{_session}", cancellationToken))
        );
        holds.Add(hold);
        await ReadProblemsAsync(hold, cancellationToken);
    }

    /// <returns>Why the pods were not frozen throughout.</returns>
    private async Task<List<string>> CaptureFrozenAsync(
        List<Pod> pods,
        Func<TimeSpan?, Task> capture,
        CancellationToken cancellationToken
    )
    {
        var (doubts, nodes, limit) = (new List<string>(), new List<(NodeEndpoint Node, string Pods)>(), TimeSpan.Zero);
        foreach (var onNode in pods.GroupBy(pod => pod.Spec!.NodeName!))
        {
            await TryAsync(doubts, async () =>
            {
                limit = sources.Min(FreezeLimitOf);
                nodes.Add((await context.Nodes.FindAsync(onNode.Key, cancellationToken), QueryOf(onNode)));
            });
        }

        // All nodes at once, because each one's time runs from its own freeze.
        var frozen = new ConcurrentBag<NodeEndpoint>();
        await Task.WhenAll(nodes.Select(one => TryAsync(doubts, () => FreezeAsync(one.Node, one.Pods))));
        await capture(frozen.IsEmpty ? null : limit);
        await Task.WhenAll(frozen.Select(node => TryAsync(doubts, () => ThawAsync(node))));
        return [.. doubts.Distinct()];

        async Task FreezeAsync(NodeEndpoint node, string query)
        {
            await node.AskAsync(
                $"freeze?milliseconds={(long)limit.TotalMilliseconds}&{query}&{_session}",
                cancellationToken
            );
            frozen.Add(node);
        }

        async Task ThawAsync(NodeEndpoint node)
        {
            if (await node.AskAsync($"thaw?{_session}", cancellationToken) != "held")
            {
                throw new BackupException(
                    $"it took longer than the freeze of {limit.TotalSeconds} s. "
                        + $"Raise {BackupAnnotations.Freeze} on the claim, or add a backup hook"
                );
            }
        }
    }

    private static TimeSpan FreezeLimitOf(BackupSource source)
    {
        var limit = s_defaultFreeze;
        var text = source.Annotations?.GetValueOrDefault(BackupAnnotations.Freeze);
        if (text is not null && (!GoDuration.TryParse(text, out limit) || limit < TimeSpan.Zero || limit > s_maxFreeze))
        {
            throw new BackupException($"{BackupAnnotations.Freeze} must be a duration of at most 1m");
        }

        return limit > TimeSpan.Zero ? limit : throw new BackupException($"{BackupAnnotations.Freeze} is 0");
    }

    private sealed record Hold(NodeEndpoint Node, StreamReader Answers);
}
