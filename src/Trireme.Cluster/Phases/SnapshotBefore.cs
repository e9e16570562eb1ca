using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>A snapshot before a step that cannot be taken back.</summary>
public static class SnapshotBefore
{
    /// <summary>Takes it if that is possible: what is about to be done may be the remedy for what prevents it.</summary>
    public static Task TakeAsync(PhaseContext context, string step, CancellationToken cancellationToken) => TakeAsync(context, $"before {step}", null, cancellationToken);

    /// <summary>As <see cref="TakeAsync(PhaseContext, string, CancellationToken)"/>, in the midst of other work; null when there is none.</summary>
    internal static async Task TakeAsync(PhaseContext context, string reason, SnapshotWork? work, CancellationToken cancellationToken)
    {
        try
        {
            using var target = SnapshotTargets.Open(context.Directory, context.Config.SnapshotTarget, context.Time);
            var taker = new SnapshotTaker(context.Directory, context.Config, context.Time, context.Logger, context.Say);
            var taken = await (work is null ? taker.TakeAsync(target, reason, cancellationToken) : taker.TakeAsync(target, reason, work, cancellationToken));
            context.Say($"what the cluster holds now is saved in {taken.Name} in {target.Place}");
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            context.Say($"no snapshot could be taken {reason}: {e.Message}");
        }
    }
}
