using System.ComponentModel;
using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>
/// Has a silent machine switched off, and then says so by the taint <see cref="WellKnownTaints.OutOfService"/> (KEP-2268): only then may pods that must not run twice start elsewhere.
/// Takes the taint away when the node is ready again.
/// </summary>
/// <remarks>
/// Each server that has a program does it, one machine at a time; to switch off twice does no harm. It acts on confirmed reads alone, so that the smaller side of a partition never does. A
/// machine whose store member answers is left on, and so are all when most nodes, or most of several workers, are silent: then the way to them has failed.
/// </remarks>
internal sealed class NodeFencing(
    MachineConfig config, IApiClient client, Func<CancellationToken, Task<IReadOnlyList<EtcdMember>>> members, IEventRecorder events, TimeProvider time, ILogger logger)
{
    // Tells our taint from a person's, which stays.
    private const string Fenced = "fenced";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_programPatience = TimeSpan.FromMinutes(2);

    private Dictionary<string, long> _silentSince = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(s_interval, time, cancellationToken);
            await LookAsync(cancellationToken);
        }
    }

    internal async Task LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            var nodes = (await client.Confirmed().ListAsync<Node>(null, null, cancellationToken)).Items;
            foreach (var node in nodes.Where(n => n.IsReady() && Mark(n)?.Value == Fenced))
            {
                node.Spec!.Taints!.Remove(Mark(node)!);
                await client.UpdateAsync(node, cancellationToken);
                events.OfNode(node.Metadata.Name!, "Normal", "BackInService", "The machine is ready again, and takes pods");
            }

            if (await ChooseAsync(nodes, cancellationToken) is { } name)
            {
                await FenceAsync(name, cancellationToken);
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // Time in which nodes could not have spoken does not count against them.
            _silentSince = e is ApiException { IsConflict: true } ? _silentSince : [];
            logger.LogDebug("Whether a machine is to be fenced is not known now: {Reason}", e.Message);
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
        var due = _silentSince.Where(s => time.GetElapsedTime(s.Value) >= config.FencePatience).OrderBy(s => s.Value).Select(s => s.Key).ToList();
        var store = due.Count == 0 ? [] : await members(cancellationToken);
        return store.Count > 0 && !Quorum.Of(store).IsHeld ? null : due.Find(name => !store.Any(m => m.IsHealthy && m.Describe() == name));
    }

    private async Task FenceAsync(string name, CancellationToken cancellationToken)
    {
        if (await WhyNotOffAsync(name, cancellationToken) is { } reason)
        {
            _silentSince.Remove(name);
            logger.LogWarning("Machine {Name} was not switched off: {Reason}", name, reason);
            events.OfNode(name, "Warning", "FencingFailed", $"{config.FenceProgram} on {config.Name} did not switch the machine off, and is tried again: {reason}");
            return;
        }

        // One that was heard of in its last moment is off all the same. It is switched off once more when its silence shows, for only that proves that nobody has switched it on since.
        if (await client.Confirmed().FindAsync<Node>(null, name, cancellationToken) is { } node && node.Readiness() == "Unknown" && Mark(node) is null)
        {
            ((node.Spec ??= new()).Taints ??= []).Add(new Taint { Key = WellKnownTaints.OutOfService, Value = Fenced, Effect = TaintEffect.NoExecute, TimeAdded = time.GetUtcNow() });
            await client.UpdateAsync(node, cancellationToken);
            logger.LogWarning("Machine {Name} was silent, and is switched off", name);
            events.OfNode(name, "Warning", "Fenced", $"{config.Name} has switched the machine off: its pods start elsewhere");
        }
    }

    private async Task<string?> WhyNotOffAsync(string name, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_programPatience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            // The API lets a Node have no other name than a DNS subdomain.
            var (exitCode, _, errors) = await SystemTool.FinishAsync(new ProcessStartInfo(config.FenceProgram!, [name]), either.Token);
            return exitCode == 0 ? null : errors.Length > 0 ? errors.Split('\n')[^1] : $"exit code {exitCode}";
        }
        catch (Exception e) when (e is Win32Exception or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return e is Win32Exception ? e.Message : $"it took more than {s_programPatience.TotalMinutes:0} minutes";
        }
    }

    private static Taint? Mark(Node node) => node.Spec?.Taints?.Find(t => t.Key == WellKnownTaints.OutOfService);
}
