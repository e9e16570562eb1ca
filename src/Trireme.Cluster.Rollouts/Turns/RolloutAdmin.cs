using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Turns;

/// <summary>The state of all rollouts. Printed as JSON: only add fields.</summary>
/// <param name="Rollouts">The last upgrade, CA rotation, and reboot or settings rollout. The running one is first.</param>
/// <param name="Warnings">What an operator should act on.</param>
public sealed record RolloutStatus(IReadOnlyList<Rollout> Rollouts, IReadOnlyList<string> Warnings)
{
    internal static RolloutStatus Of(RolloutSet rollouts, IReadOnlyList<Node> nodes)
    {
        var queue = rollouts.Queue;
        var waiting = queue.Skip(1).Select(rollout => rollout with { Message = $"waiting for the {queue[0].Title}" });
        List<string> warnings = [.. rollouts.Plan is { } kept ? RotationProgress.Warnings(kept.Plan, nodes) : []];
        warnings.AddRange(rollouts.PlanDamage is { } damage ? [damage] : []);
        warnings.AddRange(UpgradeWarning(rollouts.Order.Order, nodes) is { } stopped ? [stopped] : []);

        // Their advice to cancel would stop the running rollout instead.
        warnings.AddRange(queue.Count == 0 ? RebootStatus.Of(rollouts.Record, nodes).Warnings() : []);
        return new([.. queue.Take(1), .. waiting, .. rollouts.All.Except(queue)], warnings);
    }

    private static string? UpgradeWarning(UpgradeOrder? order, IReadOnlyList<Node> nodes)
    {
        if (order is not { State: UpgradeState.Failed })
        {
            return null;
        }

        var title = $"the upgrade to {order.Program.Describe()}";
        if (order.Reason != UpgradeOrder.Cancelled)
        {
            return $"{title} has stopped: {order.Reason}. Run 'trireme upgrade plan' on a server to see what blocks it";
        }

        var running = nodes
            .Select(UpgradeOrders.ReportOf)
            .SelectMany(report => new[] { report?.ControlPlane, report?.Node });
        return running.Any(program => program is not null && order.Target().Includes(program.Hash))
            ? $"{title} was cancelled halfway: run 'trireme upgrade apply' again, or 'trireme upgrade rollback'"
            : null;
    }
}

/// <summary>What <c>trireme rollout</c> does. It needs only the API.</summary>
public sealed class RolloutAdmin(IApiClient client, TimeProvider time)
{
    private readonly RolloutStore _store = new(client);

    public async Task<RolloutStatus> ReadAsync(CancellationToken cancellationToken) =>
        RolloutStatus.Of(
            await _store.PeekAllAsync(cancellationToken),
            (await client.ListAsync<Node>(null, null, cancellationToken)).Items
        );

    /// <exception cref="PhaseException">A rollout is in progress, so the one with this title cannot start.</exception>
    public async Task RequireIdleAsync(string title, CancellationToken cancellationToken) =>
        (await _store.LoadAllAsync(cancellationToken)).RequireIdle(title);

    /// <summary>Stops the running rollout at a safe point. Without one, it clears what a failed reboot left.</summary>
    /// <param name="force">Whether to give up on a rebooting machine.</param>
    /// <param name="progress">Receives lines for people.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task CancelAsync(bool force, Action<string> progress, CancellationToken cancellationToken)
    {
        var rollouts = await _store.LoadAllAsync(cancellationToken);
        if (rollouts is { Queue: [], Rotation.IsActive: true })
        {
            progress("The CA rotation only waits for machines to catch up. That blocks nothing, and is not cancelled.");
        }

        switch (rollouts.Queue is [var first, ..] ? first : null)
        {
            case null or { IsReboot: true }:
                await new RebootAdmin(client, time).CancelAsync(force, progress, cancellationToken);
                break;
            case { Kind: Rollout.Upgrade } upgrade:
                await new UpgradeOrders(client.Confirmed()).CancelAsync(upgrade.Id, cancellationToken);
                progress(
                    "Cancelled the upgrade. Machines keep their version, and one that is switching finishes that step. "
                        + "Continue with 'trireme upgrade apply', or return with 'trireme upgrade rollback'."
                );
                break;
            case { Kind: Rollout.CaRotation }:
                await new AuthorityRecord(client.Confirmed()).CancelAsync(cancellationToken);
                progress("Cancelled the CA rotation. The CAs that sign now stay in use, and no kubeconfig is lost.");
                break;
            case var rollout:
                progress($"Cancelling the {rollout.Title}. Machines that have the change return, each in its turn.");
                await _store.CancelAsync(cancellationToken);
                await _store.FollowAsync(rollout.Id, progress, time, cancellationToken);
                break;
        }
    }
}
