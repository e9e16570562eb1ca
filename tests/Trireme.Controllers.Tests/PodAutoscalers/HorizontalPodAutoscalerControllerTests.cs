using System.Collections.Concurrent;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Autoscaling.V2;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.PodAutoscalers;

namespace Trireme.Controllers.Tests.PodAutoscalers;

public sealed class HorizontalPodAutoscalerControllerTests : IAsyncDisposable
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(250);

    private readonly ControllerHarness _harness = new();

    public HorizontalPodAutoscalerControllerTests()
    {
        _harness.Add(c => new HorizontalPodAutoscalerController(c));
        _harness.Api.Seed(Objects.Node("n1"));
        _harness.Api.Seed(Objects.Deployment(2));
        Seed("web-1");
        Seed("web-2");
    }

    private int? Replicas => _harness.Api.Peek<Deployment>(Objects.Ns, "web")!.Spec!.Replicas;

    private HorizontalPodAutoscalerStatus? Status => _harness.Api.Peek<HorizontalPodAutoscaler>(Objects.Ns, "web")!.Status;

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task Load_brings_more_pods_and_the_status_tells()
    {
        _harness.Api.Usage = _ => (0.9m, 64 << 20);
        _harness.Api.Seed(Autoscaler());

        // The status that tells of the change: after a slow round the next one comes at once, and writes another.
        var told = new ConcurrentQueue<HorizontalPodAutoscalerStatus?>();
        _harness.Informers.For<HorizontalPodAutoscaler>().AddEventHandler(new ResourceEventHandler<HorizontalPodAutoscaler>(OnUpdate: (_, now) => told.Enqueue(now.Status)));
        await _harness.StartAsync();

        await _harness.UntilAsync(() => told.Any(s => s?.DesiredReplicas == 4), s_step, "The autoscaler asks for twice as many pods");
        var status = told.First(s => s?.DesiredReplicas == 4)!;
        Assert.Equal(4, Replicas);
        Assert.Equal(["AbleToScale=True SucceededRescale", "ScalingActive=True ValidMetricFound", "ScalingLimited=False DesiredWithinRange"], ConditionsOf(status));
        Assert.Equal((90, 2), (status.CurrentMetrics![0].Resource!.Current!.AverageUtilization, status.CurrentReplicas));
        Assert.NotNull(status.LastScaleTime);
        await _harness.UntilEventAsync(e => e.Reason == "SuccessfulRescale" && e.Message == "New size: 4; reason: cpu resource utilization (percentage of request) above target");
    }

    [Fact]
    public async Task A_new_leader_takes_no_pods_away_before_a_window_has_passed()
    {
        _harness.Api.Usage = _ => (0.01m, 1 << 20);
        _harness.Api.Seed(Autoscaler());
        await _harness.StartAsync();
        await _harness.UntilAsync(() => Conditions().Contains("AbleToScale=True ScaleDownStabilized"), s_step, "It waits with fewer pods");

        await _harness.EndTermAsync();
        _harness.Time.Advance(TimeSpan.FromMinutes(10));
        _harness.StartTerm();
        await _harness.StaysAsync(() => Replicas == 2, TimeSpan.FromMinutes(2), TimeSpan.FromSeconds(1));
        await _harness.UntilAsync(() => Replicas == 1, TimeSpan.FromSeconds(1), "There are fewer pods in the end");
    }

    [Theory]
    [InlineData("Resource", """{"name":"cpu","target":{"type":"Utilization","averageUtilization":50}}""")]
    [InlineData("ContainerResource", """{"name":"cpu","container":"web","target":{"type":"Utilization","averageUtilization":50}}""")]
    [InlineData("Pods", """{"metric":{"name":"requests"},"target":{"type":"AverageValue","averageValue":"10"}}""")]
    [InlineData("Object", """{"metric":{"name":"requests"},"describedObject":{"kind":"Service","name":"web","apiVersion":"v1"},"target":{"type":"Value","value":"10"}}""")]
    [InlineData("External", """{"metric":{"name":"queue"},"target":{"type":"AverageValue","averageValue":"10"}}""")]
    public async Task A_metric_that_nobody_serves_is_told(string type, string source)
    {
        var json = $"{{\"type\":\"{type}\",\"{char.ToLowerInvariant(type[0])}{type[1..]}\":{source}}}";
        _harness.Api.Seed(Autoscaler(Api.Models.ModelJson.Read<MetricSpec>(Encoding.UTF8.GetBytes(json))));
        await _harness.StartAsync();

        await _harness.UntilAsync(() => Conditions().Contains($"ScalingActive=False FailedGet{type}Metric"), s_step, "The condition says what is missing");
        Assert.Equal(2, Replicas);
        await _harness.UntilEventAsync(e => e.Reason == $"FailedGet{type}Metric");
        await _harness.UntilEventAsync(e => e.Reason == "FailedComputeMetricsReplicas");
    }

    [Fact]
    public async Task Bounds_hold_without_any_metric()
    {
        var autoscaler = Autoscaler();
        autoscaler.Spec!.MinReplicas = 3;
        _harness.Api.Seed(autoscaler);
        await _harness.StartAsync();
        await _harness.UntilAsync(() => Replicas == 3, s_step, "There are at least three");

        await _harness.ChangeAsync<Deployment>("web", d => d.Spec!.Replicas = 30);
        await _harness.UntilAsync(() => Replicas == 10, s_step, "There are at most ten");

        await _harness.ChangeAsync<Deployment>("web", d => d.Spec!.Replicas = 0);
        await _harness.UntilAsync(() => Conditions().Contains("ScalingActive=False ScalingDisabled"), s_step, "Who takes all pods away switches it off");
        Assert.Equal(0, Replicas);
    }

    [Fact]
    public async Task A_target_that_is_not_there_is_told()
    {
        var autoscaler = Autoscaler();
        autoscaler.Spec!.ScaleTargetRef!.Name = "other";
        _harness.Api.Seed(autoscaler);
        await _harness.StartAsync();

        await _harness.UntilAsync(() => Conditions().Contains("AbleToScale=False FailedGetScale"), s_step, "The condition says so");
        await _harness.UntilEventAsync(e => e is { Reason: "FailedGetScale", Message: "deployments.apps \"other\" not found" });
    }

    [Fact]
    public async Task Two_autoscalers_of_the_same_pods_do_nothing()
    {
        _harness.Api.Usage = _ => (0.5m, 1 << 20);
        _harness.Api.Seed(Autoscaler());
        var second = Autoscaler();
        second.Metadata.Name = "again";
        _harness.Api.Seed(second);
        await _harness.StartAsync();

        await _harness.UntilAsync(() => Conditions().Contains("ScalingActive=False AmbiguousSelector"), s_step, "Both are told");
    }

    private static HorizontalPodAutoscaler Autoscaler(MetricSpec? metric = null) => new()
    {
        Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "web" },
        Spec = new HorizontalPodAutoscalerSpec
        {
            ScaleTargetRef = new CrossVersionObjectReference { ApiVersion = "apps/v1", Kind = "Deployment", Name = "web" },
            MinReplicas = 1,
            MaxReplicas = 10,
            Metrics =
            [
                metric ?? new MetricSpec { Type = "Resource", Resource = new ResourceMetricSource { Name = "cpu", Target = new MetricTarget { Type = "Utilization", AverageUtilization = 50 } } },
            ],
        },
    };

    private List<string> Conditions() => ConditionsOf(Status);

    private static List<string> ConditionsOf(HorizontalPodAutoscalerStatus? status) =>
        [.. (status?.Conditions ?? []).Select(c => $"{c.Type}={c.Status} {c.Reason}").Order(StringComparer.Ordinal)];

    private void Seed(string name)
    {
        var pod = Objects.Pod(name);
        pod.Spec!.Containers![0].Resources = new ResourceRequirements { Requests = new() { ["cpu"] = new Quantity("1") } };
        _harness.Api.Seed(pod);
    }
}
