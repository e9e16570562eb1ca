using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;

namespace Trireme.Import.Restoring;

/// <summary>Decides which claims get saved data. It changes nothing.</summary>
internal sealed class ClaimPlanner(IApiClient client, IVolumeSource volumes, RestoreOptions options)
{
    public List<string> Problems { get; } = [];

    /// <summary>One line for each claim that does not get its saved data.</summary>
    public List<string> LostData { get; } = [];

    /// <param name="claims">The claims of one namespace: each as it is to be written, and as it was saved.</param>
    /// <param name="earlier">The hold that an earlier restore has left there.</param>
    /// <param name="cancellationToken">Stops the planning.</param>
    public async Task<List<ClaimStep>> PlanAsync(
        IGrouping<string, KeyValuePair<ImportItem, PersistentVolumeClaim>> claims,
        HoldRecord earlier,
        CancellationToken cancellationToken
    )
    {
        var steps = new List<ClaimStep>();
        foreach (var (item, saved) in claims.Where(claim => claim.Value.Spec?.VolumeName is [_, ..]))
        {
            var held = earlier.Claims.GetValueOrDefault(item.Name);
            if (await PlanAsync(item, saved, held, cancellationToken) is { } step)
            {
                steps.Add(step);
            }
        }

        var wayOut = $"or abandon it with: {HoldPolicy.ReleaseCommand(claims.Key)}";
        if (earlier.Claims.Keys.Except(steps.Select(step => step.Item.Name)).FirstOrDefault() is { } other)
        {
            Problems.Add($"An unfinished restore holds the claim {claims.Key}/{other}. Repeat its command, {wayOut}");
        }

        // "latest" would otherwise continue from a backup of the damage.
        if (earlier.IsUnfinished && options.SavedAt > earlier.Began)
        {
            Problems.Add(
                $"This backup was taken during an unfinished restore of {claims.Key}. Name an earlier one to continue that restore, {wayOut}"
            );
        }

        return steps;
    }

    private async Task<ClaimStep?> PlanAsync(
        ImportItem item,
        PersistentVolumeClaim saved,
        HeldClaim? held,
        CancellationToken cancellationToken
    )
    {
        var name = new NamespacedName(item.Namespace, item.Name);
        var live = await client
            .Confirmed()
            .FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, cancellationToken);
        var isInPlace = live is { Metadata.DeletionTimestamp: null };
        if (isInPlace && held is null && !options.Replace && !options.IsUndoingDeletion)
        {
            item.Warnings.Add("It exists, and keeps its current data. --replace restores the saved data");
            LostData.Add($"The data of claim {name}: the claim exists");
            return null;
        }

        var recovery = await volumes.FindAsync(saved, name, cancellationToken);
        var source = SourceOf(saved, recovery);
        var current = isInPlace ? live!.Spec?.VolumeName : null;
        var hasOwnVolume = current is not null && current == recovery.Volume;
        if (hasOwnVolume && held is null)
        {
            return null;
        }

        // No pod has mounted the volume since it was filled.
        var isFilled = current is not null && held == new HeldClaim(current, source);
        if ((hasOwnVolume || isFilled) && await FindBoundAsync(live!, cancellationToken) is { } volume)
        {
            var kept = new VolumeRecovery($"its volume {current}, which the unfinished restore has provided", _ =>
                Task.FromResult(volume)
            );
            return new(item, kept, null) { Source = source, IsInPlace = true };
        }

        if (recovery.Provide is null)
        {
            ReportMissingData(item, saved, recovery, isInPlace);
            return null;
        }

        if (live is not null && !options.Replace)
        {
            Problems.Add(
                $"The claim {name} exists with another volume. --replace deletes it and its pods, and --into chooses another namespace"
            );
        }
        else if (live is not null && await ClaimStep.FindRefusalAsync(client, name, cancellationToken) is { } refusal)
        {
            Problems.Add($"The claim {name} cannot be replaced: {refusal.Message}");
        }

        item.Decide(ImportAction.Create);
        return new(item, recovery, live?.Metadata.Uid)
        {
            Source = source,
            ReplacesVolume = live?.Spec?.VolumeName is [_, ..],
            UndeletedUid = options.IsUndoingDeletion ? saved.Metadata.Uid : null,
        };
    }

    private string SourceOf(PersistentVolumeClaim saved, VolumeRecovery recovery)
    {
        var text = $"{saved.Metadata.Uid}\n{options.SavedAt:O}\n{recovery.Description}\n{options.Placement}";
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 8);
    }

    private async Task<PersistentVolume?> FindBoundAsync(
        PersistentVolumeClaim claim,
        CancellationToken cancellationToken
    )
    {
        var volume = await client
            .Confirmed()
            .FindAsync<PersistentVolume>(null, claim.Spec!.VolumeName!, cancellationToken);
        var user = volume?.Spec?.ClaimRef?.Uid;
        var isUsable = volume?.Metadata.DeletionTimestamp is null && (user is null or "" || user == claim.Metadata.Uid);
        return isUsable ? volume : null;
    }

    private void ReportMissingData(
        ImportItem item,
        PersistentVolumeClaim saved,
        VolumeRecovery recovery,
        bool isInPlace
    )
    {
        var name = new NamespacedName(item.Namespace, item.Name);
        var outcome = isInPlace ? "keeps its current data" : "gets an empty volume";
        LostData.Add($"The data of claim {name}: {recovery.Description}");
        if (options.AllowEmptyVolumes || (!options.IsUndoingDeletion && !BackupCoverage.IsWanted(saved)))
        {
            item.Warnings.Add($"It {outcome}: {recovery.Description}");
        }
        else
        {
            Problems.Add(
                $"The data of claim {name} cannot be restored: {recovery.Description}. With --allow-empty-volumes it {outcome}"
            );
        }
    }
}
