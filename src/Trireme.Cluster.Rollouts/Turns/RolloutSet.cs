using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>The cluster's rollouts of all kinds, and the order in which they run.</summary>
/// <remarks>
/// Earlier releases start and finish upgrades and CA rotations without the rollout record. So the upgrade order and the
/// CA plan decide whether those are active, and the record only adds the progress that a conductor has stored.
/// </remarks>
internal sealed class RolloutSet
{
    public RolloutSet(StoredRollouts stored, ConfigMap? order, ConfigMap? plan)
    {
        Stored = stored;
        Order = UpgradeOrders.In(order);
        try
        {
            Plan = AuthorityRecord.In(plan);
        }
        catch (ConfigurationException error)
        {
            PlanDamage = error.Message;
        }

        Upgrade = Order.Order is { } given ? WithProgress(RolloutProgress.Of(given), order!) : null;
        Rotation = Plan is { } kept ? WithProgress(RolloutProgress.Of(kept.Plan), plan!) : null;
    }

    public StoredRollouts Stored { get; }

    public RolloutRecord Record => Stored.Record;

    public KeptOrder Order { get; }

    /// <summary>Null also if it is damaged, since no machine follows it then.</summary>
    public (AuthorityPlan Plan, string Version)? Plan { get; }

    public string? PlanDamage { get; }

    public Rollout? Upgrade { get; }

    public Rollout? Rotation { get; }

    /// <summary>The last upgrade, CA rotation, and reboot or settings rollout, with the newest first.</summary>
    public IReadOnlyList<Rollout> All =>
        [.. new[] { Record.Latest, Upgrade, Rotation }.OfType<Rollout>().OrderByDescending(r => r.Revision)];

    /// <summary>The rollouts that may still disrupt machines. Only the first advances, and no other may start.</summary>
    /// <remarks>There are several after a race between commands, and after a rollback, which overtakes others.</remarks>
    public IReadOnlyList<Rollout> Queue
    {
        get
        {
            // A machine that is down would hold up everything, although it only has to catch up when it returns.
            var rotation = Plan?.Plan.IsSettled == false ? Rotation : null;
            var mustFinishStep = Record.Latest is { IsCancelling: true } or { Current.IsInProgress: true };
            Rollout?[] order = mustFinishStep ? [Record.Latest, Upgrade, rotation] : [Upgrade, rotation, Record.Latest];
            return [.. order.OfType<Rollout>().Where(rollout => rollout.IsActive)];
        }
    }

    /// <summary>The rollout that is advancing, if any.</summary>
    public Rollout? Running => Queue.Concat(All).FirstOrDefault(rollout => rollout.IsActive);

    /// <summary>The rollout that the conductor works on. One that has just ended needs a last step.</summary>
    /// <remarks>The end of an upgrade comes first, because witnesses follow its order until they are told.</remarks>
    public Rollout? Next => AwaitingLastStep(Upgrade) ?? Running ?? AwaitingLastStep(Rotation);

    /// <summary>Why no rollout can start now; null if one can.</summary>
    public string? Conflict => Queue is [var first, ..] ? first.InProgressMessage : null;

    /// <exception cref="PhaseException">Another rollout is in progress.</exception>
    public void RequireIdle(string title)
    {
        if (Conflict is { } conflict)
        {
            throw new PhaseException($"Cannot start the {title}: {conflict}. See 'trireme rollout status'");
        }
    }

    private Rollout? AwaitingLastStep(Rollout? rollout) =>
        rollout is { IsActive: false } && ProgressOf(rollout) is null ? rollout : null;

    // Progress counts only for the version of the order or plan that the conductor saw.
    private Rollout? ProgressOf(Rollout rollout) =>
        Record.Progress?.GetValueOrDefault(rollout.Kind) is { } progress && progress.Revision == rollout.Revision
            ? progress
            : null;

    private Rollout WithProgress(Rollout described, ConfigMap source)
    {
        var rollout = described with
        {
            Revision = long.Parse(source.Metadata.ResourceVersion!, CultureInfo.InvariantCulture),
        };
        return ProgressOf(rollout) ?? rollout;
    }
}
