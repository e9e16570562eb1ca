using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Probes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Probes;

public sealed class ProbeManagerTests : IProber, IEventRecorder, IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new(Pods.Noon.AddMinutes(1));
    private readonly MetricsRegistry _metrics = new();
    private readonly ProbeManager _probes;
    private readonly ConcurrentQueue<string> _attempts = new();
    private volatile bool _answer = true;
    private volatile bool _unknown;
    private volatile bool _timesOut;
    private volatile bool _isStarved;

    public ProbeManagerTests() => _probes = new ProbeManager(this, this, _time) { Counts = new ProbeCounts(_metrics), IsStarved = () => _isStarved };

    public ValueTask DisposeAsync() => _probes.DisposeAsync();

    [Fact]
    public async Task Readiness_begins_false_and_follows_the_thresholds()
    {
        var (pod, runtime, container) = With(c => c.ReadinessProbe = new Probe { PeriodSeconds = 10, FailureThreshold = 2, SuccessThreshold = 1 });
        _probes.Observe(pod, runtime, "10.0.0.7");
        await UntilAsync(() => _probes.IsReady(container, runtime.Containers[0]), "ready");

        _answer = false;
        await AdvanceUntilAttemptsAsync(2);
        Assert.True(_probes.IsReady(container, runtime.Containers[0]));
        await UntilAsync(() => !_probes.IsReady(container, runtime.Containers[0]), "not ready after the second failure", advance: true);
    }

    [Fact]
    public async Task Liveness_waits_for_startup_and_is_not_asked_again_after_it_failed()
    {
        _answer = false;
        var (pod, runtime, container) = With(c =>
        {
            c.StartupProbe = new Probe { PeriodSeconds = 1, FailureThreshold = 30 };
            c.LivenessProbe = new Probe { PeriodSeconds = 1, FailureThreshold = 1 };
        });
        _probes.Observe(pod, runtime, "10.0.0.7");
        await UntilAsync(() => _attempts.Count > 3, "startup is probed", advance: true);
        Assert.DoesNotContain("Liveness", _attempts);
        Assert.False(_probes.HasStarted(container, runtime.Containers[0]));

        _answer = true;
        await UntilAsync(() => _probes.HasStarted(container, runtime.Containers[0]), "started", advance: true);
        _answer = false;
        await UntilAsync(() => _probes.Get(ProbeType.Liveness, "a-0") == ProbeResult.Failure, "liveness failed", advance: true);
    }

    [Fact]
    public async Task Readiness_is_asked_as_soon_as_the_container_has_started()
    {
        _answer = false;
        var (pod, runtime, container) = With(c => (c.StartupProbe, c.ReadinessProbe) = (new Probe { PeriodSeconds = 1, FailureThreshold = 1000 }, new Probe { PeriodSeconds = 100_000 }));
        _probes.Observe(pod, runtime, "10.0.0.7");
        await AdvanceUntilAttemptsAsync(3);
        _answer = true;
        await UntilAsync(() => _probes.HasStarted(container, runtime.Containers[0]), "started", advance: true);

        _probes.Observe(pod, runtime, "10.0.0.7"); // as the sync does that follows every new result

        await UntilAsync(() => _probes.IsReady(container, runtime.Containers[0]), "ready");
    }

    [Fact]
    public async Task An_attempt_that_says_nothing_about_the_container_does_not_count()
    {
        (_answer, _unknown) = (false, true);
        var (pod, runtime, _) = With(c => c.LivenessProbe = new Probe { PeriodSeconds = 1, FailureThreshold = 1 });
        _probes.Observe(pod, runtime, "10.0.0.7");
        await AdvanceUntilAttemptsAsync(3);
        Assert.Equal(ProbeResult.Success, _probes.Get(ProbeType.Liveness, "a-0"));

        _unknown = false;
        await UntilAsync(() => _probes.Get(ProbeType.Liveness, "a-0") == ProbeResult.Failure, "liveness failed", advance: true);
    }

    [Fact]
    public async Task Starvation_excuses_liveness_timeouts_for_three_minutes_but_not_readiness()
    {
        var (pod, runtime, container) = With(c => (c.LivenessProbe, c.ReadinessProbe) = (new Probe { PeriodSeconds = 1, FailureThreshold = 1 }, new Probe { PeriodSeconds = 1 }));
        _probes.Observe(pod, runtime, "10.0.0.7");
        await UntilAsync(() => _attempts.Contains("Liveness") && _probes.IsReady(container, runtime.Containers[0]), "ready");

        (_isStarved, _timesOut, _answer) = (true, true, false);
        await UntilAsync(() => _attempts.Count(a => a == "Liveness") > 10 && !_probes.IsReady(container, runtime.Containers[0]), "not ready", advance: true);
        Assert.Equal(ProbeResult.Success, _probes.Get(ProbeType.Liveness, "a-0"));

        _time.Advance(TimeSpan.FromMinutes(3));
        await UntilAsync(() => _probes.Get(ProbeType.Liveness, "a-0") == ProbeResult.Failure, "liveness failed", advance: true);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Neither_a_timeout_nor_starvation_alone_is_an_excuse(bool timesOut, bool isStarved)
    {
        (_answer, _timesOut, _isStarved) = (false, timesOut, isStarved);
        var (pod, runtime, _) = With(c => c.LivenessProbe = new Probe { FailureThreshold = 1 });

        _probes.Observe(pod, runtime, "10.0.0.7");

        await UntilAsync(() => _probes.Get(ProbeType.Liveness, "a-0") == ProbeResult.Failure, "liveness failed");
    }

    [Fact]
    public async Task A_finished_startup_probe_runs_again_for_the_next_container()
    {
        var (pod, runtime, container) = With(c => c.StartupProbe = new Probe { PeriodSeconds = 1 });
        _probes.Observe(pod, runtime, "10.0.0.7");
        await UntilAsync(() => _probes.HasStarted(container, runtime.Containers[0]), "started");
        _time.Advance(TimeSpan.FromMinutes(1));

        var next = Pods.Running(container);
        next.Status.Id = "a-1";
        _probes.Observe(pod, Pods.Runtime(next), "10.0.0.7");

        await UntilAsync(() => _probes.HasStarted(container, next), "started again");
    }

    [Fact]
    public async Task What_probes_find_is_counted_until_the_pod_is_gone()
    {
        var (pod, runtime, _) = With(c => c.ReadinessProbe = new Probe { PeriodSeconds = 1 });
        _probes.Observe(pod, runtime, "10.0.0.7");

        await UntilAsync(() => Text().Contains("prober_probe_total{container=\"a\",namespace=\"default\",pod=\"web\",pod_uid=\"uid-1\",probe_type=\"Readiness\",result=\"successful\"}",
            StringComparison.Ordinal), "it is counted", advance: true);
        _probes.Remove("uid-1", ["a-0"]);
        await UntilAsync(() => !Text().Contains("uid-1", StringComparison.Ordinal), "it is forgotten");

        string Text()
        {
            var buffer = new ArrayBufferWriter<byte>();
            _metrics.WriteTo(buffer);
            return Encoding.UTF8.GetString(buffer.WrittenSpan);
        }
    }

    [Fact]
    public async Task A_clock_that_was_set_back_suspends_no_probe()
    {
        var (pod, runtime, _) = With(c => c.LivenessProbe = new Probe { PeriodSeconds = 1, InitialDelaySeconds = 5 });
        runtime.Containers[0].Status.StartedAt = Kubelet.Cri.CriTime.ToNanoseconds(_time.GetUtcNow().AddDays(1));

        _probes.Observe(pod, runtime, "10.0.0.7");

        await UntilAsync(() => !_attempts.IsEmpty, "the container is probed");
    }

    [Fact]
    public void After_a_restart_of_the_kubelet_a_ready_container_stays_ready()
    {
        var (pod, runtime, container) = With(c => c.ReadinessProbe = new Probe { InitialDelaySeconds = 3600 });
        pod.Status = new PodStatus
        {
            ContainerStatuses =
            [
                new ContainerStatus { Name = "a", ContainerID = "containerd://a-0", Ready = true, Started = true, State = new ContainerState { Running = new ContainerStateRunning() } },
            ],
        };

        _probes.Observe(pod, runtime, "10.0.0.7");

        Assert.True(_probes.IsReady(container, runtime.Containers[0]));
    }

    [Fact]
    public async Task An_unready_container_is_probed_again_when_another_starts()
    {
        _answer = false;
        var (pod, runtime, container) = With(c => c.ReadinessProbe = new Probe { PeriodSeconds = 100_000 });
        _probes.Observe(pod, runtime, "10.0.0.7");
        await UntilAsync(() => !_attempts.IsEmpty, "the first probe");
        _answer = true;

        _probes.Observe(pod, Pods.Runtime(runtime.Containers[0], Pods.Running(Pods.Container("b"))), "10.0.0.7");

        await UntilAsync(() => _probes.IsReady(container, runtime.Containers[0]), "ready");
    }

    Task<ProbeAttempt> IProber.ProbeAsync(Probe probe, ProbeTarget target, CancellationToken cancellationToken)
    {
        var type = probe == target.Container.LivenessProbe ? "Liveness" : probe == target.Container.StartupProbe ? "Startup" : "Readiness";
        var attempt = new ProbeAttempt(_answer, "said no") { IsUnknown = _unknown, IsTimeout = _timesOut };
        _attempts.Enqueue(type);
        return Task.FromResult(attempt);
    }

    void IEventRecorder.Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath)
    {
    }

    private static (Pod Pod, PodRuntimeStatus Runtime, Container Container) With(Action<Container> change)
    {
        var pod = Pods.Make("a");
        var container = pod.Spec!.Containers![0];
        change(container);
        return (pod, Pods.Runtime(Pods.Running(container)), container);
    }

    private Task UntilAsync(Func<bool> condition, string what, bool advance = false) => Eventually.HoldsAsync(
        () =>
        {
            if (advance)
            {
                _time.Advance(TimeSpan.FromSeconds(1));
            }

            return condition();
        },
        what);

    private async Task AdvanceUntilAttemptsAsync(int attempts)
    {
        // One period exactly: the worker may not have armed its timer yet when time moves, so it moves in small steps.
        await UntilAsync(() => _attempts.Count >= attempts, $"{attempts} attempts", advance: true);
    }
}
