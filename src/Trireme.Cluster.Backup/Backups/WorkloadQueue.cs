namespace Trireme.Cluster.Backups;

/// <summary>Lets a few workloads be backed up at once, so that no namespace, node or hook holds up the others.</summary>
/// <remarks>
/// Claims with an interval of their own have a lane of their own, and never wait for a large round. In each lane, a
/// namespace or node gets only a part of the places. A workload gives its place up while it waits for a slow hook.
/// </remarks>
internal sealed class WorkloadQueue(TimeProvider time)
{
    private const int PlacesInLane = 3;
    private const int PlacesOfOne = 2;
    private const int MaxOpen = 32;

    private static readonly TimeSpan s_slowHook = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly List<Entry> _waiting = [];
    private readonly List<Entry> _running = [];

    /// <param name="workload">Its claims and pods.</param>
    /// <param name="hasOwnInterval">Chooses the lane.</param>
    /// <param name="work">Calls the action that it gets when it begins and ceases to wait for hooks.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public async Task<T> RunAsync<T>(
        ClaimGroup workload,
        bool hasOwnInterval,
        Func<Action<bool>, Task<T>> work,
        CancellationToken cancellationToken
    )
    {
        var entry = new Entry(workload, hasOwnInterval);
        using var timer = time.CreateTimer(
            _ => Change(() => entry.IsParked = entry.IsInHooks),
            null,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        try
        {
            Change(() => _waiting.Add(entry));
            await entry.Admitted.Task.WaitAsync(cancellationToken);
            return await work(isInHooks =>
            {
                Change(() => (entry.IsInHooks, entry.IsParked) = (isInHooks, false));
                timer.Change(isInHooks ? s_slowHook : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            });
        }
        finally
        {
            Change(() => _ = _waiting.Remove(entry) || _running.Remove(entry));
        }
    }

    private void Change(Action change)
    {
        lock (_lock)
        {
            change();
            while (_waiting.Find(MayStart) is { } next)
            {
                _waiting.Remove(next);
                _running.Add(next);
                next.Admitted.SetResult();
            }
        }
    }

    private bool MayStart(Entry entry)
    {
        var lane = _running.FindAll(other => other.HasOwnInterval == entry.HasOwnInterval && !other.IsParked);
        return _running.Count < MaxOpen
            && _running.Count(other => other.Namespace == entry.Namespace) < MaxOpen / 2
            && lane.Count < PlacesInLane
            && lane.Count(other => other.Namespace == entry.Namespace) < PlacesOfOne
            && lane.Count(other => other.Nodes.Overlaps(entry.Nodes)) < PlacesOfOne
            && !_running.Exists(other => other.Pods.Overlaps(entry.Pods));
    }

    private sealed class Entry(ClaimGroup workload, bool hasOwnInterval)
    {
        public TaskCompletionSource Admitted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool HasOwnInterval => hasOwnInterval;

        public string Namespace => workload.Claims[0].Source.Namespace;

        public HashSet<string> Nodes { get; } =
        [.. workload.Claims.Select(claimed => claimed.Source.Node).OfType<string>()];

        public HashSet<string?> Pods { get; } = [.. workload.Writers.Select(pod => pod.Metadata.Uid)];

        public bool IsInHooks { get; set; }

        public bool IsParked { get; set; }
    }
}
