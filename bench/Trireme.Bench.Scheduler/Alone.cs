using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Selectors;
using Trireme.Component.Metrics;
using Trireme.Scheduler;
using Trireme.Scheduler.Api;
using Trireme.Scheduler.Cache;
using Trireme.Scheduler.Framework;
using Trireme.Scheduler.Plugins;
using Trireme.Scheduler.Queue;

namespace Trireme.Bench.Scheduler;

/// <summary>The scheduler without an API, from its event handlers to its writer: what it writes comes back as a watch would bring it, and back-offs take no time.</summary>
internal sealed class Alone : IPodWriter, IClusterLister, IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly SchedulingQueue _queue;
    private readonly ScheduleOne _scheduleOne;
    private readonly EventHandlers _handlers;
    private readonly Dictionary<string, LabelRequirements> _selectors = [];

    // What each pod will be when it is bound, made before the measurement.
    private readonly Dictionary<Pod, Pod> _whenBound = new(ReferenceEqualityComparer.Instance);
    private readonly Queue<(Pod Old, Pod? New)> _watch = new();
    private int _bound;
    private int _refused;

    private Alone()
    {
        var (random, cache) = (new Random(1), new SchedulerCache());

        // No pod here has a volume.
        var framework = new SchedulingFramework(h => PluginTable.Create(h, this, null!, this, random, _time), new Nominator());
        _queue = new SchedulingQueue(framework, new SchedulingQueueOptions(), _time);
        _scheduleOne = new ScheduleOne(framework, _queue, cache, this, new SchedulerMetrics(new MetricsRegistry()), new SchedulerOptions(), random, _time, NullLogger.Instance);
        _handlers = new EventHandlers(cache, _queue, "default-scheduler");
    }

    public static async Task RunAsync(Shapes shapes, Shape shape, TextWriter output)
    {
        using var alone = new Alone();
        foreach (var node in shapes.Nodes)
        {
            alone._handlers.OnNodeAdd(node);
        }

        foreach (var pod in shapes.Present(shape))
        {
            alone._handlers.OnPod(null, Stored(pod));
        }

        foreach (var owner in Shapes.Owners(shape))
        {
            alone._selectors[owner.Metadata.Name!] = LabelRequirements.Of(owner.Spec!.Selector);
        }

        if (shape.Waiting > 0)
        {
            output.WriteLine(await alone.MeasureAsync($"{shape.Name}: refusal", Shapes.Waiting(shape), () => alone._refused));
        }

        output.WriteLine(await alone.MeasureAsync(shape.Name, Shapes.Measured(shape), () => alone._bound));
    }

    public void Dispose()
    {
        _queue.Dispose();
        _scheduleOne.Dispose();
    }

    public Task BindAsync(Pod pod, string nodeName, CancellationToken cancellationToken)
    {
        _whenBound[pod].Spec!.NodeName = nodeName;
        _watch.Enqueue((pod, _whenBound[pod]));
        _bound++;
        return Task.CompletedTask;
    }

    public Task ClearNominationAsync(Pod pod, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task PatchStatusAsync(Pod pod, PodCondition condition, string? nominatedNodeName, CancellationToken cancellationToken)
    {
        _refused++;
        return Task.CompletedTask;
    }

    public Task PreemptAsync(Pod victim, Pod preemptor, CancellationToken cancellationToken)
    {
        _watch.Enqueue((victim, null));
        return Task.CompletedTask;
    }

    public Task KeepVolumeAsync(PersistentVolume volume, PersistentVolumeClaim claim, CancellationToken cancellationToken) => throw new NotSupportedException();

    public Task<PersistentVolumeClaim> SelectNodeAsync(PersistentVolumeClaim claim, string nodeName, CancellationToken cancellationToken) => throw new NotSupportedException();

    public void Record(Pod pod, bool warning, string reason, string action, string message)
    {
    }

    public Dictionary<string, string>? NamespaceLabels(string @namespace) => null;

    public IEnumerable<PodDisruptionBudget> PodDisruptionBudgets(string @namespace) => [];

    public LabelRequirements DefaultSelector(PodInfo pod) => Shapes.OwnerOf(pod.Pod) is { } owner ? _selectors[owner] : LabelRequirements.Nothing;

    private static Pod Stored(Pod pod)
    {
        pod.Metadata.Uid = Guid.NewGuid().ToString();
        return pod;
    }

    private async Task<Figures> MeasureAsync(string name, IEnumerable<Pod> coming, Func<int> done)
    {
        var pods = coming.Select(Stored).ToList();
        pods.ForEach(p => _whenBound[p] = p.Clone());
        GC.Collect();

        var (start, processor, allocated) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime, GC.GetTotalAllocatedBytes(precise: true));
        foreach (var pod in pods)
        {
            _handlers.OnPod(null, pod);
            _time.Advance(TimeSpan.FromTicks(1));
        }

        while (done() < pods.Count)
        {
            await StepAsync();
        }

        return new Figures(
            name, pods.Count, Stopwatch.GetElapsedTime(start), [("scheduler", Environment.CpuUsage.TotalTime - processor)], GC.GetTotalAllocatedBytes(precise: true) - allocated);
    }

    private async Task StepAsync()
    {
        if (_queue.Counts is { Active: 0, Backoff: var backingOff })
        {
            _time.Advance(backingOff > 0 ? TimeSpan.FromSeconds(1) : throw new InvalidOperationException("Pods are left that fit nowhere"));
            return;
        }

        await _scheduleOne.ScheduleAsync(await _queue.PopAsync(CancellationToken.None), CancellationToken.None);
        while (_watch.TryDequeue(out var change))
        {
            if (change.New is null)
            {
                _handlers.OnPodDelete(change.Old);
            }
            else
            {
                _handlers.OnPod(change.Old, change.New);
            }
        }
    }
}
