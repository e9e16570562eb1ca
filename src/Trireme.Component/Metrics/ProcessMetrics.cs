using System.Diagnostics;

namespace Trireme.Component.Metrics;

/// <summary>What every process tells of itself, under the names that Prometheus client libraries use.</summary>
public static class ProcessMetrics
{
    private static readonly (string Name, GCKind Kind)[] s_collectionKinds =
        [("ephemeral", GCKind.Ephemeral), ("background", GCKind.Background), ("blocking", GCKind.FullBlocking)];

    /// <summary>Adds memory, processor, thread and collection figures of this process, and what its parts count by <see cref="Primitives.Meters"/>.</summary>
    public static void AddTo(MetricsRegistry metrics)
    {
        SharedMeters.AddTo(metrics);
        var resident = metrics.Gauge("process_resident_memory_bytes", "Resident memory size in bytes.").With();
        var cpu = metrics.Total("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.").With();
        var start = metrics.Gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.").With();
        var files = metrics.Gauge("process_open_fds", "Number of open file descriptors.").With();
        var threads = metrics.Gauge("process_threads", "Number of operating system threads.").With();
        var heap = metrics.Gauge("dotnet_gc_heap_bytes", "Bytes on the managed heap.").With();
        var collections = metrics.Total("dotnet_gc_collections_total", "Garbage collections by generation.", "generation");
        var pauses = metrics.Total("dotnet_gc_pause_seconds_total", "Total garbage collection pause time in seconds.").With();
        var lastPause = metrics.Gauge("dotnet_gc_last_pause_seconds", "Longest pause of the latest garbage collection of each kind.", "kind");
        var longestPause = metrics.Gauge("dotnet_gc_longest_pause_seconds", "Longest garbage collection pause since startup.").With();
        var trackedPauses = GcPauses.OfProcess;
        using (var self = Process.GetCurrentProcess())
        {
            start.Set(new DateTimeOffset(self.StartTime.ToUniversalTime()).ToUnixTimeMilliseconds() / 1000.0);
        }

        metrics.OnScrape(() =>
        {
            using var self = Process.GetCurrentProcess();
            resident.Set(self.WorkingSet64);
            cpu.Set(self.TotalProcessorTime.TotalSeconds);
            pauses.Set(GC.GetTotalPauseDuration().TotalSeconds);
            longestPause.Set(trackedPauses.ReadLongest().TotalSeconds);
            foreach (var (name, kind) in s_collectionKinds)
            {
                lastPause.With(name).Set(GC.GetGCMemoryInfo(kind).PauseDurations.ToArray().Max().TotalSeconds);
            }

            threads.Set(self.Threads.Count);
            heap.Set(GC.GetTotalMemory(forceFullCollection: false));
            if (Directory.Exists("/proc/self/fd"))
            {
                files.Set(Directory.GetFileSystemEntries("/proc/self/fd").Length);
            }

            for (var generation = 0; generation <= GC.MaxGeneration; generation++)
            {
                collections.With(generation.ToString(System.Globalization.CultureInfo.InvariantCulture)).Set(GC.CollectionCount(generation));
            }
        });
    }

    /// <summary>Adds the version of Kubernetes that this process stands for, by which rules find a cluster that runs several.</summary>
    public static void AddVersion(MetricsRegistry metrics, string version) =>
        metrics.Gauge("kubernetes_build_info", "Always 1; labeled with the version.", "git_version").With(version).Set(1);
}
