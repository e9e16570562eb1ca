using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <content>Skips the rounds of a cluster in which nothing changes.</content>
internal sealed partial class MembershipLeader
{
    private readonly ChangeGate _changes = new(TimeSpan.FromSeconds(30), time);
    private readonly ObjectWatch<Node> _nodes = new(null, new ListOptions(), time, logger);
    private readonly ObjectWatch<Secret> _secrets = new(StorageRecords.Namespace, StorageSecrets.All, time, logger);
    private readonly ObjectWatch<ConfigMap> _requests = new(
        StorageRecords.Namespace,
        ReplicatedStorage.SettingsConfigMap,
        time,
        logger
    );

    private readonly ObjectWatch<ConfigMap> _witnesses = new(
        StorageRecords.Namespace,
        ReplicatedStorage.WitnessesConfigMap,
        time,
        logger
    );

    // What the last round saw, if every daemon was up and none was under suspicion. Otherwise timers are running.
    private OsdView? _calmView;

    /// <summary>While it runs, rounds make no requests unless something changes.</summary>
    public Task WatchAsync(CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            stop => _nodes.RunAsync(client, stop),
            stop => _secrets.RunAsync(client, stop),
            stop => _requests.RunAsync(client, stop),
            stop => _witnesses.RunAsync(client, stop)
        );

    private async Task<bool> MayRestAsync(CancellationToken cancellationToken)
    {
        var isCalm = _calmView is not null && await _writeTimer.IsIdleAsync(_calmView, cancellationToken);
        var stamp = isCalm ? await CephStamp.ReadAsync(ceph, time, cancellationToken) : null;
        return _changes.IsUnchanged(
            stamp,
            _nodes.Current,
            _secrets.Current,
            _requests.Current,
            _witnesses.Current,
            IsClusterOff()
        );
    }
}
