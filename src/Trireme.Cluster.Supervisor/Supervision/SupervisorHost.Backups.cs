using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Backups;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops for snapshots and standby servers.</content>
public sealed partial class SupervisorHost
{
    private async Task KeepPlaceAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync(
            (events, stop) =>
                new StandbyKeeper(
                    _directory,
                    () => _config,
                    () => _programs.Trireme,
                    _members,
                    client,
                    events,
                    _time,
                    _logger
                ).RunAsync(stop),
            cancellationToken
        );
    }

    // The order may come from the older binary itself, which knows nothing of the history.
    private async Task WarnOfLostBackupsAsync(
        Version release,
        IEventRecorder? events,
        CancellationToken cancellationToken
    )
    {
        if (!_config.IsServer || release >= ProgramVersion.This.Own)
        {
            return;
        }

        using var client = CreateClient(ServerCertificates.Admin);
        var record = await BackupRecord.ReadAsync(client, _config.SnapshotTarget, cancellationToken);
        if (record?.LossUnder(release, _config.SnapshotRetention) is { } loss)
        {
            _logger.LogWarning("{Loss}", loss);
            events?.OfNode(_config.Name, "Warning", "BackupHistoryAtRisk", loss);
        }
    }

    private async Task KeepSnapshotsAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync(
            (events, stop) =>
                new SnapshotKeeper(_directory, () => _config, () => _programs.Trireme, client, events, _time, _logger)
                {
                    Failed = reason => _snapshotFailure = new(_config.Name, _time.GetUtcNow(), reason),
                }.RunAsync(stop),
            cancellationToken
        );
    }
}
