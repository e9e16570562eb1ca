namespace Trireme.Cluster.Daemons;

/// <summary>What the storage agent needs from the supervisor.</summary>
internal interface IDaemonSupervisor
{
    /// <summary>Starts the enabled daemons, and returns once all others have exited.</summary>
    Task SyncAsync(CancellationToken cancellationToken);

    Task RestartAsync(CephDaemon daemon, CancellationToken cancellationToken);

    /// <summary>The daemon's process ID, if its binary has been replaced since it started.</summary>
    int? FindOutdated(CephDaemon daemon);
}
