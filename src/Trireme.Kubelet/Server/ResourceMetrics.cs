using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Component.Metrics;

namespace Trireme.Kubelet.Server;

/// <summary><c>/metrics/resource</c>: what node, pods and containers use, under Kubernetes' names; metrics APIs are made of it.</summary>
/// <remarks>https://kubernetes.io/docs/reference/instrumentation/metrics/. Each value bears the time at which it was read, so that rates are exact.</remarks>
internal static class ResourceMetrics
{
    public static async Task WriteAsync(HttpResponse response, UsageReader reader, CancellationToken cancellationToken)
    {
        var text = Format(await reader.ReadAsync(cancellationToken));
        response.ContentType = MetricsRegistry.ContentType;
        await response.WriteAsync(text, cancellationToken);
    }

    internal static string Format(UsageReport report)
    {
        var text = new StringBuilder(4096);
        var containers = report.Pods.SelectMany(p => p.Containers.Select(c => (Labels: $"container=\"{c.Name}\",{LabelsOf(p)}", Container: c))).ToList();
        var pods = report.Pods.Select(p => (Labels: LabelsOf(p), p.Usage)).ToList();

        Family(text, "container_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed by the container in core-seconds",
            containers.Select(c => (c.Labels, Cpu(c.Container.Usage), At(c.Container.Usage))));
        Family(text, "container_memory_working_set_bytes", "gauge", "Current working set of the container in bytes",
            containers.Select(c => (c.Labels, Memory(c.Container.Usage), At(c.Container.Usage))));
        Family(text, "container_start_time_seconds", "gauge", "Start time of the container since unix epoch in seconds",
            containers.Select(c => (c.Labels, Seconds(c.Container.StartedAt - DateTimeOffset.UnixEpoch), (DateTimeOffset?)null)));
        Family(text, "node_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed by the node in core-seconds", [("", Cpu(report.Node), At(report.Node))]);
        Family(text, "node_memory_working_set_bytes", "gauge", "Current working set of the node in bytes", [("", Memory(report.Node), At(report.Node))]);
        Family(text, "pod_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed by the pod in core-seconds", pods.Select(p => (p.Labels, Cpu(p.Usage), At(p.Usage))));
        Family(text, "pod_memory_working_set_bytes", "gauge", "Current working set of the pod in bytes", pods.Select(p => (p.Labels, Memory(p.Usage), At(p.Usage))));
        Family(text, "resource_scrape_error", "gauge", "1 if there was an error while getting container metrics, 0 otherwise", [("", report.Failure is null ? "0" : "1", null)]);
        return text.ToString();
    }

    internal static void Family(StringBuilder text, string name, string type, string help, IEnumerable<(string Labels, string? Value, DateTimeOffset? At)> samples)
    {
        var begun = false;
        foreach (var (labels, value, at) in samples)
        {
            if (value is null)
            {
                continue;
            }

            if (!begun)
            {
                text.Append("# HELP ").Append(name).Append(' ').Append(help).Append('\n').Append("# TYPE ").Append(name).Append(' ').Append(type).Append('\n');
                begun = true;
            }

            text.Append(name);
            if (labels.Length > 0)
            {
                text.Append('{').Append(labels).Append('}');
            }

            text.Append(' ').Append(value);
            if (at is { } time)
            {
                text.Append(' ').Append(time.ToUnixTimeMilliseconds());
            }

            text.Append('\n');
        }
    }

    // Names of Kubernetes need no escapes.
    private static string LabelsOf(PodUsage pod) => $"namespace=\"{pod.Namespace}\",pod=\"{pod.Name}\"";

    private static string? Cpu(Usage usage) => Seconds(usage.Cpu);

    private static string? Memory(Usage usage) => usage.MemoryBytes?.ToString(CultureInfo.InvariantCulture);

    private static DateTimeOffset? At(Usage usage) => usage.Time;

    private static string? Seconds(TimeSpan? time) => time is { } known ? ((decimal)known.Ticks / TimeSpan.TicksPerSecond).ToString("0.#######", CultureInfo.InvariantCulture) : null;
}
