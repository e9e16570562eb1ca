using Trireme.Cluster.Supervision.Networking;

namespace Trireme.Cluster.Supervision;

/// <content>The table of the supervisor's loops.</content>
public sealed partial class SupervisorHost
{
    private Loop[] LoopTable()
    {
        const bool Everywhere = true;
        var node = _config.IsNode;
        var server = _config.IsServer;
        var etcd = _config.HoldsStore;
        var witness = _config.Role == MachineRole.Witness;
        return
        [
            new("control socket", Everywhere, ServeControlSocketAsync),
            new("certificate rotation", Everywhere, RotateCertificatesAsync),
            new("log rotation", Everywhere, RotateLogsAsync),
            new("address watch", Everywhere, FollowAddressAsync),
            new("server search", Everywhere, KeepInTouchAsync),
            new("upgrade follower", Everywhere, FollowUpgradesAsync),
            new("CA rotation", Everywhere, FollowAuthoritiesAsync),
            new("rollout follower", Everywhere, FollowTurnsAsync),
            new("cluster shutdown", Everywhere, FollowShutdownAsync),
            new("settings follower", Everywhere, FollowSettingsAsync),
            new("machine protection", Everywhere, ProtectMachineAsync),
            new("metrics server", Everywhere, ServeMetricsAsync),
            new("diagnostics server", Everywhere, ServeDiagnosticsAsync),
            new("port guard", node, GuardPortsAsync),
            new("proxy exceptions", node, FollowServiceCidrsAsync),
            new("runtime changes", node, ApplyRuntimeChangesAsync),
            new("image import", node, ImportImagesAsync),
            new("BGP route watch", node, WatchOffersAsync),
            new("certificate watch", node, WatchCertificatesAsync),
            new("Node report", node, ReportAsync),
            new("component watch", node, stop => WithEventsAsync(WatchComponentsAsync, stop)),
            new("storage components", Everywhere, SuperviseStorageAsync),
            new("split watch", node, WatchForSplitsAsync),
            new("split arbiter", witness, SettleSplitsAsync),
            new("witness monitor", witness, KeepWitnessMonitorAsync),
            new("etcd member watch", etcd, _members.RunAsync),
            new("disruption gate sync", etcd, SyncAutomationAsync),
            new("pause relay", node, RelayPauseAsync),
            new("etcd disk watch", etcd, WatchLeaderDiskAsync),
            new("etcd peer port watch", etcd, WatchPeerPortAsync),
            new("etcd peer stream watch", etcd, ResetPeerStreamsAsync),
            new("etcd member repair", etcd, HealMemberAsync),
            new("server search responder", _config.Role != MachineRole.Worker, ServerSearch.AnswerAsync),
            new("etcd defragmentation", server && etcd, TendStoreAsync),
            new("snapshot schedule", server, KeepSnapshotsAsync),
            new("alert facts", server, TrackClusterFactsAsync),
            new("notifications", server, NotifyAsync),
            new("storage metrics", server, TrackStorageHealthAsync),
            new("etcd standby", server, KeepPlaceAsync),
            new("binary distribution", server, ServeBinariesAsync),
            new("rollout conductor", server, ConductRolloutsAsync),
            new("settings publisher", server, PublishSettingsAsync),
            new("system object reconciler", server, CatchUpAsync),
            new("fencing", server && _config.FenceProgram is not null, FenceAsync),
            new("fencing promises", server, ServeFencingPromisesAsync),
            new("fenced pod takeover", server, TakeOverFencedPodsAsync),
            new("virtual IP", server, HoldVirtualIpAsync),
        ];
    }

    private sealed record Loop(string Name, bool RunsHere, Func<CancellationToken, Task> Run);
}
