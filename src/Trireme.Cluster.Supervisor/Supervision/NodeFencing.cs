using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision;

/// <summary>
/// Has a silent machine switched off, and then says so by the taint <see cref="WellKnownTaints.OutOfService"/> (KEP-2268): only then may pods that must not run twice start elsewhere.
/// Takes the taint away when the node is ready again.
/// </summary>
/// <remarks>
/// Of the servers that have a program, the one does it that first says so at the Node: a second one might switch off what a person has switched on again by then.
/// That takes a write, so that the smaller side of a partition never does. A machine whose store member answers is left on, and so are all when most nodes, or most of
/// several workers, are silent: then the way to them has failed.
/// </remarks>
internal sealed class NodeFencing(
    MachineConfig config, IApiClient client, Func<CancellationToken, Task<IReadOnlyList<EtcdMember>>> members, IEventRecorder events, TimeProvider time, ILogger logger)
{
    // Tells our taint from a person's, which stays.
    private const string Fenced = "fenced";

    // Who is at it, and a number of that attempt.
    private const string Claim = "trireme.dev/fencing";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_programPatience = TimeSpan.FromMinutes(2);

    private Dictionary<string, long> _silentSince = [];
    private Dictionary<string, long> _claimSeenAt = [];

    /// <summary>Whether the operator has paused automation. Nodes that are ready again still lose their taint.</summary>
    public Func<bool> IsPaused { get; init; } = static () => false;

    /// <summary>Where each attempt is recorded; null for nowhere.</summary>
    public ActionJournal? Journal { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(s_interval, time, cancellationToken);
            await LookAsync(cancellationToken);
        }
    }

    internal async Task LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            var nodes = (await client.Confirmed().ListAsync<Node>(null, null, cancellationToken)).Items;
            foreach (var node in nodes.Where(n => n.IsUp() && Mark(n)?.Value == Fenced))
            {
                node.Spec!.Taints!.Remove(Mark(node)!);
                await client.UpdateAsync(node, cancellationToken);
                events.OfNode(node.Metadata.Name!, "Normal", "BackInService", "The machine is ready again and accepts pods");
            }

            if (await ChooseAsync(nodes, cancellationToken) is { } name && !IsPaused())
            {
                await FenceAsync(nodes.First(n => n.Metadata.Name == name), cancellationToken);
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // Time in which nodes could not have spoken does not count against them.
            _silentSince = e is ApiException { IsConflict: true } ? _silentSince : [];
            logger.LogDebug("Failed to check for machines to fence: {Reason}", e.Message);
        }
    }

    private async Task<string?> ChooseAsync(IReadOnlyList<Node> nodes, CancellationToken cancellationToken)
    {
        var silent = nodes.Where(n => n.Readiness() == "Unknown").ToList();
        var workers = nodes.Where(n => n.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) != true).ToList();
        var areFew = silent.Count * 2 <= nodes.Count && silent.Intersect(workers).Count() <= Math.Max(workers.Count / 2, 1);

        // Whoever has cordoned a machine is at work on it.
        _silentSince = silent.Where(n => areFew && Mark(n) is null && n.Spec?.Unschedulable != true).Select(n => n.Metadata.Name!).Except([config.Name])
            .ToDictionary(name => name, name => _silentSince.GetValueOrDefault(name, time.GetTimestamp()));

        // Another's claim is timed by this machine's clock: one that outlasts the program is that of a server that has died.
        var claimed = silent.Where(n => ClaimOn(n) is { } claim && !claim.StartsWith(config.Name + " ", StringComparison.Ordinal)).ToList();
        _claimSeenAt = claimed.Select(n => ClaimOn(n)!).Distinct().ToDictionary(claim => claim, claim => _claimSeenAt.GetValueOrDefault(claim, time.GetTimestamp()));
        var taken = claimed.Where(n => time.GetElapsedTime(_claimSeenAt[ClaimOn(n)!]) <= s_programPatience + s_interval).Select(n => n.Metadata.Name!);
        var due = _silentSince.Where(s => time.GetElapsedTime(s.Value) >= config.FencePatience).OrderBy(s => s.Value).Select(s => s.Key).Except(taken).ToList();
        var store = due.Count == 0 ? [] : await members(cancellationToken);
        return store.Count > 0 && !Quorum.Of(store).IsHeld ? null : due.Find(name => !store.Any(m => m.IsHealthy && m.Describe() == name));
    }

    private async Task FenceAsync(Node silent, CancellationToken cancellationToken)
    {
        var name = silent.Metadata.Name!;
        (silent.Metadata.Annotations ??= [])[Claim] = $"{config.Name} {Guid.NewGuid()}";
        await client.UpdateAsync(silent, cancellationToken);
        var reason = await WhyNotOffAsync(name, cancellationToken);
        Journal?.Record("Fence", name, $"the node was unresponsive for {config.FenceAfter}", reason is null ? "powered off" : $"failed: {reason}");
        if (reason is not null)
        {
            _silentSince.Remove(name);
            logger.LogWarning("Failed to fence machine {Name}: {Reason}", name, reason);
            events.OfNode(name, "Warning", "FencingFailed", $"{config.FenceProgram} on {config.Name} failed to power off the machine, will retry: {reason}");
        }

        if (await client.Confirmed().FindAsync<Node>(null, name, cancellationToken) is not { } node || ClaimOn(node) != ClaimOn(silent))
        {
            return;
        }

        // One that was heard of in its last moment is off all the same. It is switched off once more when its silence shows, for only that proves that nobody has switched it on since.
        var isOff = reason is null && node.Readiness() == "Unknown" && Mark(node) is null;
        if (isOff)
        {
            ((node.Spec ??= new()).Taints ??= []).Add(new Taint { Key = WellKnownTaints.OutOfService, Value = Fenced, Effect = TaintEffect.NoExecute, TimeAdded = time.GetUtcNow() });
        }

        node.Metadata.Annotations!.Remove(Claim);
        await client.UpdateAsync(node, cancellationToken);
        if (isOff)
        {
            logger.LogWarning("Machine {Name} was unresponsive and has been powered off", name);
            events.OfNode(name, "Warning", "Fenced", $"{config.Name} powered off the machine: its pods will be rescheduled");
        }
    }

    // The API lets a Node have no other name than a DNS subdomain.
    private async Task<string?> WhyNotOffAsync(string name, CancellationToken cancellationToken) =>
        (await new ChildProcess(config.FenceProgram!, [name], s_programPatience) { Time = time }.RunAsync(cancellationToken)).LastErrorLine;

    private static string? ClaimOn(Node node) => node.Metadata.Annotations?.GetValueOrDefault(Claim);

    private static Taint? Mark(Node node) => node.Spec?.Taints?.Find(t => t.Key == WellKnownTaints.OutOfService);
}
