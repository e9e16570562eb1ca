using Trireme.Api;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Volumes;

namespace Trireme.Kubelet.HealthChecks;

/// <summary>Finds out whether the data disk takes writes.</summary>
/// <remarks>It syncs what others have written, and writes a file of its own only while there is a doubt.</remarks>
internal sealed class DiskHealth(string directory, TimeProvider time)
{
    private readonly FileSystemWatch _watch = new(directory, new(NodeHealth.Period, TimeSpan.FromMinutes(2)), time);
    private DeviceActivity? _activity;
    private bool _hasFailedWrite;

    /// <summary>The problem that makes the node not ready. A hung disk does not: shared storage stalls all nodes.</summary>
    public NodeProblem? Failure { get; private set; }

    public void OnWriteFailed() => Volatile.Write(ref _hasFailedWrite, true);

    /// <summary>Runs one round, and returns what the node should report.</summary>
    public async Task<NodeProblem?> CheckAsync(CancellationToken cancellationToken)
    {
        var activity = _watch.Activity;
        var isDeviceStuck = activity?.InFlight > 0 && activity.Writes == _activity?.Writes;
        _activity = activity;
        var isInDoubt =
            Interlocked.Exchange(ref _hasFailedWrite, false)
            || isDeviceStuck
            || _watch.IsWaiting
            || _watch.LastResult != FileSystemFault.None;
        await _watch.CheckAsync(isInDoubt ? FileSystemProbe.Write : FileSystemProbe.Check, cancellationToken);

        var hasFailed = _watch.Fault != FileSystemFault.None;
        var advice = hasFailed ? "check 'dmesg', repair the disk and reboot" : "check its load and 'dmesg'";
        var problem = _watch.Reason is { } reason
            ? new NodeProblem(NodeProblems.Disk, reason, $"The disk of {directory} {_watch.Symptom}: {advice}")
            : null;
        Failure = hasFailed ? problem : null;
        return problem;
    }
}
