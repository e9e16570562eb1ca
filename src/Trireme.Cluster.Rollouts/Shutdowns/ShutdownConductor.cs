using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Shutdowns;

/// <summary>A server's part in one shutdown: gathers the facts for <see cref="ShutdownPolicy"/>, and stores its result.</summary>
internal sealed class ShutdownConductor(string boot, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_apiTimeout = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan s_maxHeartbeatAge = TimeSpan.FromMinutes(1);

    private (ShutdownStage Stage, long Since)? _seen;
    private long? _allUpSince;

    public required Func<IReadOnlyList<EtcdMember>?> Members { get; init; }

    public static HashSet<string> StoppedAmong(IEnumerable<Node> nodes, ShutdownOrder order) =>
        [.. ReportsOf(nodes, order).Where(node => node.Value.IsComplete).Select(node => node.Key)];

    public async Task StepAsync(DisruptionBoard board, IApiClient client, CancellationToken cancellationToken)
    {
        if ((await board.ReadAsync(cancellationToken)).Paused?.Shutdown is not { } order)
        {
            return;
        }

        if (_seen is not { } seen || seen.Stage != order.Stage)
        {
            _seen = seen = (order.Stage, time.GetTimestamp());
        }

        var nodes = await TryListAsync<Node>(client, null, cancellationToken);
        var leases =
            order.Stage == ShutdownStage.Starting
                ? await TryListAsync<Lease>(client, "kube-node-lease", cancellationToken)
                : null;
        var areAllUp =
            nodes is not null
            && leases is not null
            && order.Machines.All(machine => !machine.IsAwaited || IsUp(machine, nodes, leases));
        _allUpSince = areAllUp ? _allUpSince ?? time.GetTimestamp() : null;
        var facts = new ShutdownFacts(
            boot,
            time.GetElapsedTime(seen.Since),
            StoppedAmong(nodes ?? [], order),
            _allUpSince is { } since ? time.GetElapsedTime(since) : TimeSpan.Zero
        )
        {
            Reports = ReportsOf(nodes ?? [], order),
        };
        var next = ShutdownPolicy.Next(order, facts);
        if (next == order)
        {
            return;
        }

        await board.ChangePauseAsync(Apply, cancellationToken);
        logger.LogInformation("The cluster's shutdown is now: {Stage}", next?.Stage.ToString() ?? "Over");
        if (next is null)
        {
            await RemoveReportsAsync(client, facts.Reports.Keys, cancellationToken);
        }

        AutomationPause? Apply(AutomationPause? pause)
        {
            if (pause?.Shutdown is not { } stored || (stored.Id, stored.Stage) != (order.Id, order.Stage))
            {
                return pause;
            }

            return next is null && !order.KeepsPause ? null : pause with { Shutdown = next };
        }
    }

    private static Dictionary<string, PodStopReport> ReportsOf(IEnumerable<Node> nodes, ShutdownOrder order) =>
        nodes
            .Select(node =>
                KeyValuePair.Create(
                    node.Metadata.Name!,
                    PodStopReport.Parse(node.Metadata.Annotations?.GetValueOrDefault(ShutdownOrder.StoppedAnnotation))
                )
            )
            .Where(node => node.Value.Order == order.Id)
            .ToDictionary();

    // A machine that was removed in the meantime is not awaited. One that is off looks ready until a controller notices.
    private bool IsUp(ShutdownMachine machine, IReadOnlyList<Node> nodes, IReadOnlyList<Lease> leases)
    {
        var node = nodes.FirstOrDefault(candidate => candidate.Metadata.Name == machine.Name);
        var heartbeat = leases.FirstOrDefault(lease => lease.Metadata.Name == machine.Name)?.Spec?.RenewTime;
        var isNodeUp = node is null || (node.IsUp() && time.GetUtcNow() - heartbeat < s_maxHeartbeatAge);
        return isNodeUp && Members()?.All(member => member.Describe() != machine.Name || member.IsHealthy) == true;
    }

    // The deadlines must pass without the API too.
    private async Task<IReadOnlyList<T>?> TryListAsync<T>(
        IApiClient client,
        string? @namespace,
        CancellationToken cancellationToken
    )
        where T : class, IKubernetesObject<T>
    {
        using var timeout = new CancellationTokenSource(s_apiTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return (await client.ListAsync<T>(@namespace, null, either.Token)).Items;
        }
        catch (Exception error) when (ExpectedFailure.Is(error) || error is OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    private static async Task RemoveReportsAsync(
        IApiClient client,
        IEnumerable<string> nodes,
        CancellationToken cancellationToken
    )
    {
        var removal = $$"""{"metadata": {"annotations": {"{{ShutdownOrder.StoppedAnnotation}}": null} } }""";
        foreach (var node in nodes)
        {
            await client.PatchAsync<Node>(
                null,
                node,
                Patch.Merge(Encoding.UTF8.GetBytes(removal)),
                null,
                cancellationToken
            );
        }
    }
}
