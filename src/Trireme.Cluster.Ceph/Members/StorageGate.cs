namespace Trireme.Cluster.Members;

/// <summary>Runs an action on a node's daemons through the disruption gate.</summary>
/// <returns>Null if the action ran; otherwise why it has to wait.</returns>
internal delegate Task<string?> StorageGate(
    string node,
    string cause,
    bool isAutomatic,
    Func<CancellationToken, Task> action,
    CancellationToken cancellationToken
);
