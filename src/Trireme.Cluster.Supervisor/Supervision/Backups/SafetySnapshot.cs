using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision.Backups;

/// <summary>The snapshot before a standby server removes a lost etcd member.</summary>
/// <remarks>
/// After the last attempt the removal goes ahead: the majority keeps all data, and waiting for a snapshot would leave
/// the cluster one failure closer to losing its quorum.
/// </remarks>
internal sealed class SafetySnapshot(MachineDirectory directory, Func<IReadOnlyList<string>> program, TimeProvider time)
{
    private const string Reason = "before removing a lost member";
    private const int Attempts = 3;

    private int _attempts;
    private bool _isSaved;

    /// <summary>Whether the removal has to wait for another attempt.</summary>
    public bool IsPending => !_isSaved && _attempts < Attempts;

    /// <summary>Makes one attempt.</summary>
    /// <returns>What to warn the operator of; null if all went well.</returns>
    public async Task<string?> AttemptAsync(long databaseBytes, CancellationToken cancellationToken)
    {
        // Only the first attempt depends on the configured target.
        string[] place = _attempts++ == 0 ? [] : ["--to", directory.Snapshots];
        string[] arguments = ["snapshot", "save", "--for", Reason, .. place];
        var before = LocalSnapshots();
        try
        {
            var timeout = SnapshotTimeouts.BeforeRepair(databaseBytes);
            await OwnCommand.RunAsync(program(), directory, arguments, cancellationToken, timeout, time);
            _isSaved = true;
            return null;
        }
        catch (PhaseException e)
        {
            // The command also fails when it had to fall back to this machine's disk.
            _isSaved = LocalSnapshots().Except(before).Any();
            var next = IsPending ? "retrying" : "the member is removed without one";
            return _isSaved
                ? e.Message
                : $"the snapshot {Reason} failed (attempt {_attempts} of {Attempts}; {next}): {e.Message}";
        }
    }

    private string[] LocalSnapshots() =>
        Directory.Exists(directory.Snapshots) ? Directory.GetFiles(directory.Snapshots, "*" + SnapshotName.Ending) : [];
}
