using System.Collections.Concurrent;
using Trireme.Component.Metrics;

namespace Trireme.Kubelet.Probes;

/// <summary>How often probes found what, for <c>/metrics/probes</c>.</summary>
/// <param name="metrics">Where it is counted, apart from the kubelet's own figures: there are some for each container.</param>
internal sealed class ProbeCounts(MetricsRegistry metrics)
{
    private readonly CounterFamily _total = metrics.Counter(
        "prober_probe_total", "Cumulative number of a liveness, readiness or startup probe for a container by result.",
        "container", "namespace", "pod", "pod_uid", "probe_type", "result");

    // By uid of the pod: which counters it has.
    private readonly ConcurrentDictionary<string, ConcurrentDictionary<(string, string, string), string[]>> _ofPods = new(StringComparer.Ordinal);

    internal void Count(ProbeType type, ProbeTarget target, ProbeAttempt attempt)
    {
        var result = attempt.IsUnknown ? "unknown" : attempt.Success ? "successful" : "failed";
        var (pod, container) = (target.Pod, target.Container.Name!);
        var labels = _ofPods.GetOrAdd(pod.Uid(), static _ => new()).GetOrAdd(
            (container, type.ToString(), result), static (key, pod) => [key.Item1, pod.Namespace(), pod.Name(), pod.Uid(), key.Item2, key.Item3], pod);
        _total.With(labels).Increment();
    }

    internal void Forget(string podUid)
    {
        if (_ofPods.TryRemove(podUid, out var counters))
        {
            foreach (var labels in counters.Values)
            {
                _total.Remove(labels);
            }
        }
    }
}
