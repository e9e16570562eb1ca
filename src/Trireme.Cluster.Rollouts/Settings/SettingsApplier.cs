using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>The running components of a machine, as a settings change needs them.</summary>
internal interface ISettingsTarget
{
    /// <summary>Looks at the machine before a change.</summary>
    /// <exception cref="PhaseException">The change would harm it.</exception>
    Task CheckAsync(SettingsPlan plan, CancellationToken cancellationToken);

    /// <summary>Learns of a change of the virtual IP that other servers may make before this machine's turn.</summary>
    /// <param name="next">The configuration after that turn; null if no such change awaits this machine.</param>
    /// <param name="isCommitted">Whether the rollout has ended without this machine.</param>
    /// <param name="cancellationToken">Ends the preparation.</param>
    Task ExpectVirtualIPAsync(MachineConfig? next, bool isCommitted, CancellationToken cancellationToken);

    /// <summary>Makes the components use what is on disk, and waits until they are healthy.</summary>
    /// <exception cref="PhaseException">They are not.</exception>
    Task ActivateAsync(IReadOnlyList<ClusterSetting> changed, bool isUndo, CancellationToken cancellationToken);
}

/// <summary>Applies a revision to one machine, or leaves it as it was. Undoing needs no API server.</summary>
internal sealed class SettingsApplier(LocalSettings local, ISettingsTarget target, ILogger logger)
{
    /// <returns>Why the change was not kept; null if it was.</returns>
    public async Task<string?> ApplyAsync(SettingsRevision revision, CancellationToken cancellationToken)
    {
        try
        {
            var plan = local.Plan(revision);
            if (SettingsRevision.ChangedKeys(local.Load().Values, plan.Result.Values).Count > 0)
            {
                logger.LogInformation(
                    "Applying settings revision {Number}: {Keys}",
                    revision.Number,
                    string.Join(", ", plan.Undo.Changed)
                );
                await target.CheckAsync(plan, cancellationToken);
                local.Begin(plan);
                await target.ActivateAsync(plan.Changed, isUndo: false, cancellationToken);
            }

            local.Commit(plan);
            return null;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            await UndoAsync(revision.Id, e.Message, cancellationToken);
            return e.Message;
        }
    }

    /// <summary>Undoes a change that a crash or power failure interrupted: it may have been the cause.</summary>
    public Task RecoverAsync(CancellationToken cancellationToken) =>
        local.Load().Trial is { } trial
            ? UndoAsync(trial.To, "the change was interrupted before it passed its health check", cancellationToken)
            : Task.CompletedTask;

    private async Task UndoAsync(string id, string reason, CancellationToken cancellationToken)
    {
        logger.LogWarning("Keeping the previous settings: {Reason}", reason);
        if (local.Load().Trial is { } trial)
        {
            local.Revert(trial);
            try
            {
                var changed = trial.Changed.Select(ClusterSetting.Find).OfType<ClusterSetting>();
                await target.ActivateAsync([.. changed], isUndo: true, cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e) && !cancellationToken.IsCancellationRequested)
            {
                logger.LogError("The machine is unhealthy with its previous settings too: {Reason}", e.Message);
                reason += $"; after the rollback: {e.Message}";
            }
        }

        local.Fail(id, reason);
    }
}
