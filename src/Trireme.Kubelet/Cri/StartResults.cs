using System.Collections.Concurrent;
using Trireme.Kubelet.Cri.V1;
using Pod = Trireme.Api.Models.Core.V1.Pod;

namespace Trireme.Kubelet.Cri;

/// <summary>Records how the runtime's calls to start sandboxes and containers end. Thread-safe.</summary>
internal sealed class StartResults(TimeProvider time)
{
    private const int PodsForNetworkFailure = 3;

    // Twice the longest pause between a pod's attempts.
    private static readonly TimeSpan s_window = TimeSpan.FromMinutes(1);

    // CNI plugins read these, and refuse a pod with a wrong value.
    private static readonly string[] s_networkAnnotations =
    [
        "kubernetes.io/ingress-bandwidth",
        "kubernetes.io/egress-bandwidth",
        "k8s.v1.cni.cncf.io/networks",
    ];

    private readonly ConcurrentDictionary<string, (long First, long Last)> _networkFailures = new();
    private int _pending;
    private bool _hasFailed;
    private bool _hasStarted;

    /// <summary>Finds a pod of this node by its UID.</summary>
    public Func<string, Pod?> FindPod { get; set; } = _ => null;

    public bool IsPending => Volatile.Read(ref _pending) > 0;

    /// <summary>Whether a container started, and whether a step failed, since the last call.</summary>
    public (bool HasStarted, bool HasFailed) Take() =>
        (Interlocked.Exchange(ref _hasStarted, false), Interlocked.Exchange(ref _hasFailed, false));

    /// <summary>Whether pods of several workloads keep failing to get a network, while none gets one.</summary>
    public bool IsNetworkFailing()
    {
        foreach (var old in _networkFailures.Where(pod => time.GetElapsedTime(pod.Value.Last) > s_window))
        {
            _networkFailures.TryRemove(old);
        }

        var pods = _networkFailures
            .Where(failure => time.GetElapsedTime(failure.Value.First, failure.Value.Last) >= s_window)
            .Select(failure => FindPod(failure.Key))
            .OfType<Pod>()
            .Where(pod => !s_networkAnnotations.Any(key => pod.Metadata.Annotations?.ContainsKey(key) == true))
            .ToList();
        return pods.Count >= PodsForNetworkFailure && pods.DistinctBy(WorkloadOf).Count() > 1;
    }

    public async Task<T> TrackAsync<T>(Task<T> step)
    {
        Interlocked.Increment(ref _pending);
        try
        {
            return await step;
        }
        catch (CriException)
        {
            Volatile.Write(ref _hasFailed, true);
            throw;
        }
        finally
        {
            Interlocked.Decrement(ref _pending);
        }
    }

    public async Task TrackStartAsync<T>(Task<T> start)
    {
        await TrackAsync(start);
        Volatile.Write(ref _hasStarted, true);
    }

    public async Task<T> TrackSandboxAsync<T>(PodSandboxConfig config, Task<T> run)
    {
        try
        {
            var result = await TrackAsync(run);
            if (config.Linux?.SecurityContext?.NamespaceOptions?.Network != NamespaceMode.Node)
            {
                _networkFailures.Clear();
            }

            return result;
        }
        catch (CriException e) when (e.Message.Contains("failed to setup network", StringComparison.Ordinal))
        {
            var now = time.GetTimestamp();
            _networkFailures.AddOrUpdate(config.Metadata.Uid, (now, now), (_, pod) => (pod.First, now));
            throw;
        }
    }

    // A Deployment's ReplicaSets and a CronJob's Jobs differ only in the last part of their names.
    private static (string Namespace, string Name) WorkloadOf(Pod pod)
    {
        var owner = pod.Metadata.OwnerReferences?.Find(reference => reference.Controller == true);
        var name = owner?.Name ?? pod.Name();
        var suffix = owner?.Kind is "ReplicaSet" or "Job" ? name.LastIndexOf('-') : -1;
        return (pod.Namespace(), suffix > 0 ? name[..suffix] : name);
    }
}
