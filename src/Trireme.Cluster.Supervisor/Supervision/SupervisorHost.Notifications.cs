using Trireme.Cluster.Balancing;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Wires alerts. Reading the API is a loop of its own, so that an outage cannot delay its alert.</content>
public sealed partial class SupervisorHost
{
    private ClusterFacts _clusterFacts = new();
    private SnapshotFailure? _snapshotFailure;
    private Notifier? _notifier;

    private async Task TrackClusterFactsAsync(CancellationToken cancellationToken)
    {
        await UntilJoinedAsync(cancellationToken);
        using var client = CreateClient(ServerCertificates.Admin);
        using var machines = new MachineClient(_directory, _time);
        var reader = new ClusterFactsReader(_directory, client.Confirmed(), machines, _time, _logger)
        {
            OrderWatch = _upgradeOrder,
            PlanWatch = _rotationPlan,
        };
        while (true)
        {
            _clusterFacts = await reader.ReadAsync(_config, KnownWitnesses(), cancellationToken);
            var isNotifying = Receiver.Of(_config).Count > 0;
            await Polling.NextAsync(isNotifying ? Notifier.Interval : s_metricsInterval, _time, cancellationToken);
        }
    }

    private async Task NotifyAsync(CancellationToken cancellationToken)
    {
        await UntilJoinedAsync(cancellationToken);
        using var machines = new MachineClient(_directory, _time);
        var notifier = _notifier = new Notifier(_directory, _time, _logger);
        var rules = new AlertRules(_time);
        var heartbeat = new Heartbeat(_time, _logger);
        var tracker = new AlertTracker(_time);
        while (true)
        {
            var config = _config;
            var members = config.HoldsStore ? _members.Confirmed : await ListExternalMembersAsync(cancellationToken);
            var ready = _pool.Backends.Count(backend => backend.Health == BackendHealth.Ready);
            var observed = rules.Observe(config, new(members, ready, notifier.State?.SnapshotFailure), _clusterFacts);
            tracker.Update(IsClusterOff ? [] : observed);

            var receivers = Receiver.Of(config);
            var peers = receivers.Count == 0 ? [] : KnownMachine.ServerAddresses(_endpoints.Known);
            var answers = await Task.WhenAll(peers.Except([config.AdvertiseAddress.ToString()]).Select(AskAsync));
            var seen = new NotifierState(config.Name, tracker.Firing, tracker.Clear, [], _snapshotFailure)
            {
                HeartbeatError = heartbeat.Error,
            };
            await notifier.RoundAsync(seen, receivers, answers.OfType<NotifierState>(), cancellationToken);
            await Task.WhenAll(
                heartbeat.SendIfDueAsync(config, _clusterFacts, notifier.State!, cancellationToken),
                Polling.NextAsync(Notifier.Interval, _time, cancellationToken)
            );
        }

        async Task<NotifierState?> AskAsync(string address)
        {
            try
            {
                return await NotifierState.FetchAsync(machines, address, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                return null;
            }
        }
    }

    private async Task UntilJoinedAsync(CancellationToken cancellationToken)
    {
        while (!_config.Components.Contains(MachineComponents.ApiServer))
        {
            await Task.Delay(s_diagnosticsRetry, _time, cancellationToken);
        }
    }

    private async Task<IReadOnlyList<EtcdMember>?> ListExternalMembersAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await QuorumSurvey.ListAsync(
                _config.ExternalEtcd.Options,
                QuorumSurvey.DefaultTimeout,
                _time,
                cancellationToken
            );
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return null;
        }
    }
}
