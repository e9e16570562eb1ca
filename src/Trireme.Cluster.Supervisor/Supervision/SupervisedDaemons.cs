using Trireme.Cluster.Daemons;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision;

/// <summary>Controls Ceph's daemons through the supervisor's socket.</summary>
internal sealed class SupervisedDaemons(MachineDirectory directory) : IDaemonSupervisor
{
    public Task SyncAsync(CancellationToken cancellationToken) =>
        SendAsync(new(CephComponents.SyncVerb), cancellationToken);

    public Task RestartAsync(CephDaemon daemon, CancellationToken cancellationToken) =>
        SendAsync(new("restart", daemon.Component), cancellationToken);

    public int? FindOutdated(CephDaemon daemon) =>
        ProcessLauncher.Recall(directory.PidFileOf(daemon.Component)) is { } process
        && new FileInfo($"/proc/{process.Pid}/exe").LinkTarget?.EndsWith(" (deleted)", StringComparison.Ordinal) == true
            ? process.Pid
            : null;

    private async Task SendAsync(SupervisorRequest request, CancellationToken cancellationToken)
    {
        if (await new SupervisorClient(directory).SendAsync(request, cancellationToken) is { Error: { } error })
        {
            throw new PhaseException(error);
        }
    }
}
