using Trireme.Cluster.Pki;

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
