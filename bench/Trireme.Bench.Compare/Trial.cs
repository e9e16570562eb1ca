using System.Diagnostics;
using Trireme.Bench.Macro;
using Trireme.Storage;
using Trireme.Storage.Etcd;

namespace Trireme.Bench.Compare;

internal enum Work
{
    Create,
    Schedule,
    Watch,
}

/// <summary>Runs one kind of work once, and records its figures.</summary>
internal sealed class Trial(ControlPlane plane, Action<string, double> record)
{
    private const int Pods = 10_000;
    private const int Callers = 32;
    private const int ScheduledPods = 3_000;
    private const int Nodes = 500;
    private const int Watchers = 500;
    private const int Events = 500;

    private readonly List<Dictionary<string, TimeSpan>> _cpu = [];

    /// <summary>One of the pods that <see cref="Work.Create"/> stored.</summary>
    public byte[]? Pod { get; private set; }

    public Task RunAsync(Work work) =>
        work switch
        {
            Work.Create => CreateAsync(),
            Work.Schedule => ScheduleAsync(),
            _ => WatchAsync(),
        };

    /// <summary>Sends etcd the transactions of <see cref="Work.Create"/>, without an API server or a watch.</summary>
    public async Task CommitAsync(byte[] pod, CancellationToken cancellationToken)
    {
        await using var store = new EtcdStore(plane.Etcd, TimeProvider.System);
        var options = new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken };
        await PutAsync("/warm-up", Callers);
        SampleCpu();
        var elapsed = Stopwatch.StartNew();
        await PutAsync($"/registry/pods/{Measurements.Space}", Pods);
        SampleCpu();
        record("pods/s", Pods / elapsed.Elapsed.TotalSeconds);
        RecordCpu("pod", Pods);

        Task PutAsync(string prefix, int count) =>
            Parallel.ForAsync(0, count, options, async (n, stop) =>
                await store.CommitAsync(Transaction.Create($"{prefix}/p{n}", pod), stop)
            );
    }

    private async Task CreateAsync()
    {
        SampleCpu();
        var seconds = await Measurements.CreatePodsAsync(
            plane.Client,
            Pods,
            Callers,
            padding: 0,
            schedulerName: "none"
        );
        SampleCpu();
        record("pods/s", Pods / seconds);
        record("MiB afterwards", plane.Processes.Memory(ControlPlane.Components, "Pss"));
        record("MiB of that in mapped files", plane.Processes.Memory(ControlPlane.Components, "Pss_File"));
        RecordCpu("pod", Pods);
        Pod = await plane.Client.Http.GetByteArrayAsync($"/api/v1/namespaces/{Measurements.Space}/pods/p0");
    }

    private async Task ScheduleAsync()
    {
        record("pods/s", await Measurements.BindAsync(plane.Client, ScheduledPods, Nodes, SampleCpu));
        RecordCpu("pod", ScheduledPods);
    }

    private async Task WatchAsync()
    {
        var (rate, median, tail) = await Measurements.DeliverAsync(
            plane.Client,
            Watchers,
            Events,
            writers: 1,
            SampleCpu
        );
        record("deliveries/s", rate);
        record("p50 delay in ms", median);
        record("p99 delay in ms", tail);
        RecordCpu("event", Events);
    }

    private void SampleCpu()
    {
        plane.Processes.CheckAlive();
        _cpu.Add(new(plane.Processes.CpuTimes()) { ["client"] = Environment.CpuUsage.TotalTime });
    }

    private void RecordCpu(string unit, int count)
    {
        foreach (var (role, before) in _cpu[0])
        {
            record($"{role} CPU µs/{unit}", (_cpu[1][role] - before).TotalMicroseconds / count);
        }
    }
}
