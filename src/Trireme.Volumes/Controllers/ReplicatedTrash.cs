using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client.Trash;

namespace Trireme.Volumes.Controllers;

/// <summary>Keeps deleted volumes in Ceph for as long as their PersistentVolumes are in the trash.</summary>
internal sealed class ReplicatedTrash(VolumeContext context, CephClient ceph) : IDeletedVolumes
{
    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(30);

    private readonly CephClient _ceph = ceph;
    private readonly DeletedVolumes _notes = new(ceph);
    private readonly ErasurePace _pace = new(context.Time);
    private Dictionary<string, VolumeHandle> _volumes = [];
    private Dictionary<string, DateTimeOffset> _deleted = [];
    private volatile bool _hasChanged = true;

    public async Task AddAsync(string name, VolumeHandle volume, CancellationToken cancellationToken)
    {
        await _notes.AddAsync(name, volume, cancellationToken);
        _hasChanged = true;
    }

    /// <summary>Has a volume looked at soon, because it may have come back.</summary>
    public void OnVolume(string name) => _hasChanged |= _volumes.ContainsKey(name);

    public Task RunAsync(CancellationToken cancellationToken)
    {
        var (remaining, swept) = (1, context.Time.GetTimestamp());
        return context.RepeatAsync("erase deleted volumes", s_tick, SweepAsync, cancellationToken);

        // While nothing is deleted, this asks neither Ceph nor the API.
        async Task SweepAsync()
        {
            if (_hasChanged || (remaining > 0 && context.Time.GetElapsedTime(swept) >= s_interval))
            {
                (_hasChanged, remaining, swept) = (false, 1, context.Time.GetTimestamp());
                remaining = await new VolumeTrash(context.Client, this).SweepAsync(cancellationToken);
            }
        }
    }

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        _volumes = await _notes.ListAsync(cancellationToken);
        if (_volumes.Count == 0)
        {
            _pace.BeginSweep(percent: 0);
            return [];
        }

        _deleted = await new TrashClient(context.Client).ReadDeletionTimesAsync(cancellationToken);
        _pace.BeginSweep(await ReadPercentAsync(cancellationToken));
        return [.. _volumes.Keys.OrderBy(DeletedAt)];
    }

    public async Task<PersistentVolume?> FindUserAsync(string name, CancellationToken cancellationToken)
    {
        var all = await context.Client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        return all.Items.Find(volume => VolumeContext.HandleOf(volume) == _volumes[name]);
    }

    public Task<bool> CanStayAsync(string name, CancellationToken cancellationToken) =>
        Task.FromResult(!_pace.TryTake(DeletedAt(name)));

    public Task KeepAsync(string name, CancellationToken cancellationToken) =>
        _notes.RemoveAsync(name, cancellationToken);

    public async Task EraseAsync(string name, CancellationToken cancellationToken)
    {
        var volume = _volumes[name];
        try
        {
            await (
                volume.Kind == VolumeKind.Rbd
                    ? context.Images.DeleteAsync(volume.Name, skipsTrash: true, cancellationToken)
                    : context.Subvolumes.DeleteAsync(volume.Name, cancellationToken)
            );
            await _notes.RemoveAsync(name, cancellationToken);
            context.Logger.LogInformation("Erased the data of the deleted volume {Volume}", volume);
        }
        catch (CephException error)
        {
            // The others must still get their turn.
            context.Logger.LogWarning("Failed to erase the deleted volume {Volume}: {Error}", volume, error.Message);
            _hasChanged = true;
        }
    }

    // One without a time may have entered the trash a moment ago.
    private DateTimeOffset DeletedAt(string name) => _deleted.GetValueOrDefault(name, context.Time.GetUtcNow());

    private async Task<int> ReadPercentAsync(CancellationToken cancellationToken)
    {
        var map = await context.Client.FindAsync<ConfigMap>(
            "kube-system",
            ReplicatedStorage.StatusConfigMap,
            cancellationToken
        );
        if (StorageReport.Of(map, context.Time.GetUtcNow()) is { Error: null, Usage: { } usage })
        {
            return usage.Percent;
        }

        // Without a current report, Ceph's own warnings give a lower bound.
        var checks = (await _ceph.QueryAsync(new("health"), cancellationToken)).GetProperty("checks");
        if (checks.EnumerateObject().Any(check => check.Name is "OSD_BACKFILLFULL" or "OSD_FULL" or "POOL_FULL"))
        {
            return StorageUsage.CriticalPercent;
        }

        return checks.TryGetProperty("OSD_NEARFULL", out _) ? StorageUsage.WarningPercent : 0;
    }
}
