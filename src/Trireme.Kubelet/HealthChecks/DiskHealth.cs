using Trireme.Api;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Volumes;

namespace Trireme.Kubelet.HealthChecks;

/// <summary>Finds out whether the data disk, and a separate disk of the runtime, take writes.</summary>
/// <remarks>It syncs what others have written, and writes a file of its own only while there is a doubt.</remarks>
internal sealed class DiskHealth(string directory, TimeProvider time)
{
    private readonly FileSystemWatch _watch = new(directory, new(NodeHealth.Period, TimeSpan.FromMinutes(2)), time);
    private DeviceActivity? _activity;
    private DiskHealth? _images;
    private NodeProblem? _failure;
    private bool _hasFailedWrite;

    /// <summary>Returns the runtime's directory, once it is known to be on another disk.</summary>
    public Func<string?> FindImageDisk { get; set; } = () => null;

    /// <summary>The problem that makes the node not ready. A hung disk does not: shared storage stalls all nodes.</summary>
    public NodeProblem? Failure => _failure ?? _images?.Failure;

    public void OnWriteFailed() => Volatile.Write(ref _hasFailedWrite, true);

    /// <summary>Runs one round, and returns what the node should report.</summary>
    public async Task<NodeProblem?> CheckAsync(CancellationToken cancellationToken)
    {
        _images ??= FindImageDisk() is { } images ? new(images, time) : null;
        var problems = await Task.WhenAll(
            CheckDirectoryAsync(cancellationToken),
            _images?.CheckDirectoryAsync(cancellationToken) ?? Task.FromResult<NodeProblem?>(null)
        );
        return Failure ?? problems.OfType<NodeProblem>().MinBy(problem => problem.Reason == NodeProblems.Slow);
    }

    private async Task<NodeProblem?> CheckDirectoryAsync(CancellationToken cancellationToken)
    {
        var activity = _watch.Activity;
        var isDeviceStuck = activity?.InFlight > 0 && activity.Writes == _activity?.Writes;
        _watch.Stalls.CountRound(isStalled: _watch.IsBlocked && activity?.HasProgressedSince(_activity) != true);
        _activity = activity;
        var isInDoubt =
            Interlocked.Exchange(ref _hasFailedWrite, false)
            || isDeviceStuck
            || _watch.IsWaiting
            || _watch.LastResult != FileSystemFault.None;
        await _watch.CheckAsync(isInDoubt ? FileSystemProbe.Write : FileSystemProbe.Check, cancellationToken);

        var hasFailed = _watch.Fault != FileSystemFault.None;
        var advice = hasFailed ? "check 'dmesg', repair the disk and reboot" : "check its load and 'dmesg'";
        var (reason, symptom) = (_watch.Reason, _watch.Symptom);
        if (reason is null or NodeProblems.Slow && _watch.Stalls.KeepsStalling)
        {
            // Without the device's counters, load could explain the stalls.
            (reason, symptom) = (activity is null ? NodeProblems.Slow : "Flapping", "keeps stalling");
        }

        var problem = reason is null
            ? null
            : new NodeProblem(NodeProblems.Disk, reason, $"The disk of {directory} {symptom}: {advice}");
        _failure = hasFailed ? problem : null;
        return problem;
    }
}
