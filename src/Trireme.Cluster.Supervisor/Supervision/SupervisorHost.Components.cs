using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Fencing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Lifetime;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the watch for components that hang or keep exiting.</content>
public sealed partial class SupervisorHost
{
    private async Task WatchComponentsAsync(IEventRecorder events, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var reporter = new NodeProblemReporter(_config.Name, client, _time, _logger);
        var watch = new ComponentWatch(_directory, ProbeOf, Record, _time)
        {
            BlocksOtherNodes = component => component == CephComponents.Monitor,

            // Not gated: the gate waits for Ceph's health, which is unknown while these timers stall.
            FollowsWallClock = component => CephComponents.IsDaemon(component) || component == CephComponents.Agent,
            ReadNodeAsync = stop => client.Confirmed().GetAsync<Node>(null, _config.Name, stop),
        };
        var abandoned = new AbandonedPods(_config.Name, client, new PodKiller(Cgroup.Root).TryKill, events, _logger);
        NodeProblem? problem = null;
        await Loops.RunTogetherAsync(
            cancellationToken,
            reporter.RunAsync,
            stop => Loops.EveryAsync(ComponentHealth.Period, _time, CheckAsync, stop),
            stop => Loops.EveryAsync(TimeSpan.FromSeconds(1), _time, KillAbandonedAsync, stop)
        );

        Task KillAbandonedAsync(CancellationToken stop) =>
            abandoned.StepAsync(NodeProblems.IsComponentDown(problem), stop);

        async Task CheckAsync(CancellationToken stop)
        {
            if (await watch.CanJudgeAsync())
            {
                problem = watch.Check(Units(), stop);
                reporter.Set(NodeProblems.Component, problem);
            }
        }

        void Record(string component, string symptom)
        {
            _logger.LogWarning("Restarting {Name}, which {Symptom}", component, symptom);
            events.OfNode(_config.Name, "Warning", "ComponentRestarted", $"Restarted {component}, which {symptom}");

            // The journal is on the disk, which may be what hangs.
            _ = Task.Run(
                () => RecordRepair("RestartComponent", $"{component} {symptom}", "killed, to be started again"),
                CancellationToken.None
            );
        }
    }

    private async Task RelayPauseAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(_config.IsServer ? ServerCertificates.Admin : ServerCertificates.KubeletClient);
        var relay = new PauseRelay(client, _time, _logger);
        await (
            _config.HoldsStore
                ? relay.PublishAsync(() => _automation, ReadPauseAsync, _pauseToPublish, cancellationToken)
                : relay.FollowAsync(_directory, _pauseChanged, cancellationToken)
        );

        async Task<AutomationPause?> ReadPauseAsync(CancellationToken stop)
        {
            await using var etcd = OpenEtcd();
            return (await new DisruptionBoard(etcd, _time).ReadAsync(stop)).Paused;
        }
    }

    // Restarts of etcd need the gate, and the fencing guard has its watchdog.
    private Func<CancellationToken, Task<bool>>? ProbeOf(string component)
    {
        return component switch
        {
            MachineComponents.Containerd => stop => ComponentProbe.RuntimeAsync(_directory.ContainerdSocket, stop),
            MachineComponents.ApiServer => At(Ports.ApiServer),
            MachineComponents.ControllerManager => At(Ports.ControllerManager),
            MachineComponents.Scheduler => At(Ports.Scheduler),
            MachineComponents.Kubelet => At(Ports.KubeletHealthz),
            MachineComponents.Proxy => At(_config.ProxyHealthPort),
            MachineComponents.Ingress => At(Ports.IngressHealthz),
            CephComponents.Agent => At(Ports.StorageMetrics),

            // A daemon that hangs or was stopped is already out of service, so its restart needs no gate.
            CephComponents.Monitor => Ceph("mon_status"),
            _ when CephComponents.IsDaemon(component) => Ceph("status"),
            _ => null,
        };

        Func<CancellationToken, Task<bool>> At(int port) => stop => ComponentProbe.PortAsync(port, _time, stop);

        Func<CancellationToken, Task<bool>> Ceph(string command) =>
            stop => ComponentProbe.CephAsync(new CephDirectory(_directory).SocketOf(component), command, stop);
    }
}
