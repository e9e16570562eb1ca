using Trireme.Api;

namespace Trireme.Volumes.Nodes;

/// <summary>Judges this node's Ceph clients by failures that neither Ceph nor a volume's content explains.</summary>
public sealed class ClientHealth(TimeProvider time)
{
    private const int MinFailures = 3;

    // The kubelet tries a mount again every 30 s at the latest.
    private static readonly TimeSpan s_maxGap = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private Streak _failedStarts;
    private Streak _freezes;

    /// <summary>What the node should report.</summary>
    public NodeProblem? Problem
    {
        get
        {
            lock (_lock)
            {
                if (CountOf(_failedStarts) >= MinFailures)
                {
                    return Describe("exit as they start: see storage-agent.log and 'dmesg'");
                }

                return CountOf(_freezes) >= MinFailures ? Describe("keep freezing: check memory and 'dmesg'") : null;
            }
        }
    }

    internal void Started()
    {
        lock (_lock)
        {
            _failedStarts = default;
        }
    }

    internal void FailedToStart()
    {
        lock (_lock)
        {
            _failedStarts = new(CountOf(_failedStarts) + 1, time.GetTimestamp());
        }
    }

    /// <summary>A client did not run at all while I/O waited for it.</summary>
    /// <param name="minGap">Clients that freeze within this time of each other count as one.</param>
    internal void Froze(TimeSpan minGap)
    {
        lock (_lock)
        {
            if (_freezes.Count == 0 || time.GetElapsedTime(_freezes.Last) >= minGap)
            {
                _freezes = new(CountOf(_freezes) + 1, time.GetTimestamp());
            }
        }
    }

    private static NodeProblem Describe(string symptom) =>
        new(NodeProblems.Storage, NodeProblems.ClientsFailing, $"The Ceph clients of replicated volumes {symptom}");

    private int CountOf(Streak streak) => time.GetElapsedTime(streak.Last) < s_maxGap ? streak.Count : 0;

    private readonly record struct Streak(int Count, long Last);
}
