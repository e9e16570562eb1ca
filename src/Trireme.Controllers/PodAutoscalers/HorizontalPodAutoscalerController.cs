using System.Collections.Concurrent;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Autoscaling.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using V2 = Trireme.Api.Models.Autoscaling.V2;

namespace Trireme.Controllers.PodAutoscalers;

/// <summary>Gives workloads as many pods as their load needs, within what HorizontalPodAutoscalers allow.</summary>
/// <remarks>
/// Every <see cref="ControllerManagerOptions.HorizontalPodAutoscalerSyncPeriod"/>, for each autoscaler: 1. read the scale of its target. 2. Ask each metric how many
/// pods it needs (<see cref="ReplicaCalculator"/>); the most demanding counts. 3. Hold that within limits, rates and windows (<see cref="ScalingLimits"/>).
/// 4. Write the scale, then the status. What was recommended lately is known in this term only: a new leader takes the number that it finds for somebody's
/// recommendation, and so takes no pods away before a whole window has passed.
/// </remarks>
internal sealed class HorizontalPodAutoscalerController : Controller
{
    private const string AbleToScale = "AbleToScale";
    private const string ScalingActive = "ScalingActive";
    private const string ScalingLimited = "ScalingLimited";

    private static readonly TimeSpan s_soon = TimeSpan.FromSeconds(15);

    private readonly ISharedInformer<V2.HorizontalPodAutoscaler> _autoscalers;
    private readonly Func<string, LabelRequirements, IEnumerable<Pod>> _pods;
    private readonly IEventRecorder _events;
    private readonly ScaleTargets _targets;
    private readonly MetricsReader _metrics;
    private readonly ConcurrentDictionary<NamespacedName, ScalingHistory> _histories = new();
    private readonly ConcurrentDictionary<NamespacedName, LabelRequirements> _selectors = new();

    public HorizontalPodAutoscalerController(ControllerContext context)
        : base("horizontal-pod-autoscaler-controller", context, context.Options.Workers("horizontal-pod-autoscaler", 5))
    {
        _events = context.EventRecorder("horizontal-pod-autoscaler");
        _autoscalers = context.Informers.For<V2.HorizontalPodAutoscaler>();
        _pods = Indices.Selected(context.Informers.For<Pod>().Indexer);
        var discovery = new DiscoveryClient(context.Client);
        _targets = new ScaleTargets(context.Client, discovery);
        _metrics = new MetricsReader(context.Client, discovery);

        // Its own writes of the status call for nothing.
        _autoscalers.AddEventHandler(new ResourceEventHandler<V2.HorizontalPodAutoscaler>(
            Enqueue,
            (old, now) =>
            {
                if (!ModelJson.JsonEquals(old.Spec, now.Spec))
                {
                    Enqueue(now);
                }
            },
            Enqueue));
    }

    private ControllerManagerOptions Options => Context.Options;

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_autoscalers.Indexer.Get(key.Namespace, key.Name) is not { Spec: { ScaleTargetRef: { } target } spec } known)
        {
            _histories.TryRemove(key, out _);
            _selectors.TryRemove(key, out _);
            return ReconcileResult.Done;
        }

        var autoscaler = known.Clone();
        var status = autoscaler.Status ??= new V2.HorizontalPodAutoscalerStatus();
        Scale? scale = null;
        try
        {
            scale = await _targets.ReadAsync(key.Namespace, target, cancellationToken);
        }
        catch (Exception e) when (e is ApiException or HttpRequestException or JsonException)
        {
            _events.Event(autoscaler, "Warning", "FailedGetScale", e.Message);
            Set(status, AbleToScale, new Verdict(false, "FailedGetScale", $"the HPA controller was unable to get the target's current scale: {e.Message}"));
        }

        if (scale is not null)
        {
            Set(status, AbleToScale, new Verdict(true, "SucceededGetScale", "the HPA controller was able to get the target's current scale"));
            try
            {
                await ScaleAsync(key, autoscaler, spec, scale, cancellationToken);
            }
            catch (TooBriefException)
            {
                // Soon, whatever the period: what was measured for this look is forgotten before a long one is over.
                return ReconcileResult.After(Options.HorizontalPodAutoscalerSyncPeriod < s_soon ? Options.HorizontalPodAutoscalerSyncPeriod : s_soon);
            }
        }

        if (!ModelJson.JsonEquals(known.Status, status))
        {
            await Client.UpdateStatusAsync(autoscaler, cancellationToken);
        }

        return ReconcileResult.After(Options.HorizontalPodAutoscalerSyncPeriod);
    }

    protected override void OnTermStarted()
    {
        _histories.Clear();
        _selectors.Clear();
    }

    /// <summary>Decides, scales, and leaves in the status what came of it.</summary>
    private async Task ScaleAsync(NamespacedName key, V2.HorizontalPodAutoscaler autoscaler, V2.HorizontalPodAutoscalerSpec spec, Scale scale, CancellationToken cancellationToken)
    {
        var status = autoscaler.Status!;
        var (current, minimum) = (scale.Spec?.Replicas ?? 0, spec.MinReplicas ?? 1);
        var history = _histories.GetOrAdd(key, _ => ScalingHistory.Begin(current, Time.GetUtcNow()));
        var (desired, reason) = (current, "");
        List<V2.MetricStatus>? measured = null;
        if (current == 0)
        {
            // Somebody switched it off, and no metric of pods can tell when they are needed again.
            Set(status, ScalingActive, new Verdict(false, "ScalingDisabled", "scaling is disabled since the replica count of the target is zero"));
        }
        else if (current > spec.MaxReplicas)
        {
            (desired, reason) = (spec.MaxReplicas, "Current number of replicas above Spec.MaxReplicas");
        }
        else if (current < minimum)
        {
            (desired, reason) = (minimum, "Current number of replicas below Spec.MinReplicas");
        }
        else
        {
            (var wanted, measured) = await MeasureAsync(key, autoscaler, spec, scale, cancellationToken);
            if (wanted is not { } recommended)
            {
                (status.CurrentReplicas, status.CurrentMetrics) = (current, measured);
                return;
            }

            var now = Time.GetUtcNow();
            var limited = ScalingLimits.Apply(spec, current, recommended.Replicas, history, Options.HorizontalPodAutoscalerDownscaleStabilization, now);
            _histories[key] = history = history.Recommend(recommended.Replicas, now);
            Set(status, AbleToScale, limited.AbleToScale);
            Set(status, ScalingLimited, limited.ScalingLimited);
            desired = limited.Replicas;
            reason = recommended.Replicas > current ? $"{recommended.Name} above target" : "All metrics below target";
        }

        (status.CurrentReplicas, status.CurrentMetrics) = (current, measured);
        if (desired == current)
        {
            status.DesiredReplicas = current;
            return;
        }

        try
        {
            await _targets.WriteAsync(key.Namespace, spec.ScaleTargetRef!, scale, desired, cancellationToken);
        }
        catch (ApiException e) when (!e.IsConflict)
        {
            _events.Event(autoscaler, "Warning", "FailedRescale", $"New size: {desired}; reason: {reason}; error: {e.Message}");
            Set(status, AbleToScale, new Verdict(false, "FailedUpdateScale", $"the HPA controller was unable to update the target scale: {e.Message}"));
            return;
        }

        _histories[key] = history.Change(desired - current, Time.GetUtcNow());
        _events.Event(autoscaler, "Normal", "SuccessfulRescale", $"New size: {desired}; reason: {reason}");
        Set(status, AbleToScale, new Verdict(true, "SucceededRescale", $"the HPA controller was able to update the target scale to {desired}"));
        (status.DesiredReplicas, status.LastScaleTime) = (desired, Time.GetUtcNow());
        Logger.LogInformation("{Autoscaler} scaled {Target} from {Current} to {Desired}: {Reason}", key, spec.ScaleTargetRef!.Name, current, desired, reason);
    }

    /// <summary>Asks all metrics. When some say nothing, the others may only ask for more pods: those might need them.</summary>
    /// <returns>What the most demanding one asks for, or null; and what was measured, in the order of the metrics.</returns>
    private async Task<(MetricResult? Wanted, List<V2.MetricStatus> Measured)> MeasureAsync(
        NamespacedName key, V2.HorizontalPodAutoscaler autoscaler, V2.HorizontalPodAutoscalerSpec spec, Scale scale, CancellationToken cancellationToken)
    {
        var status = autoscaler.Status!;
        if (PodsOf(key, autoscaler, scale) is not { } scaled)
        {
            return (null, []);
        }

        var calculator = new ReplicaCalculator(Options.HorizontalPodAutoscalerCpuInitializationPeriod, Options.HorizontalPodAutoscalerInitialReadinessDelay, Time.GetUtcNow());
        var evaluator = new MetricEvaluator(_metrics, calculator, Tolerances.Of(spec, Options.HorizontalPodAutoscalerTolerance));
        MetricResult? wanted = null;
        var measured = new List<V2.MetricStatus>();
        var failures = new List<(string Reason, string Message)>();
        foreach (var metric in spec.Metrics ?? [])
        {
            try
            {
                var result = await evaluator.EvaluateAsync(metric, scaled, cancellationToken);
                measured.Add(result.Status);
                wanted = wanted is null || result.Replicas > wanted.Replicas ? result : wanted;
            }
            catch (MetricException e)
            {
                // Its place stays, so that the others are found at theirs.
                measured.Add(new V2.MetricStatus { Type = "" });
                failures.Add((MetricEvaluator.FailureOf(metric.Type), e.Message));
                _events.Event(autoscaler, "Warning", failures[^1].Reason, e.Message);
            }
        }

        if (wanted is null || (failures.Count > 0 && wanted.Replicas < scaled.Wanted))
        {
            var (reason, message) = failures.Count > 0 ? failures[0] : ("InvalidMetricSourceType", "there are no metrics");
            Set(status, ScalingActive, new Verdict(false, reason, $"the HPA was unable to compute the replica count: {message}"));
            _events.Event(
                autoscaler, "Warning", "FailedComputeMetricsReplicas", $"invalid metrics ({failures.Count} invalid out of {measured.Count}), first error is: {message}");
            return (null, measured);
        }

        Set(status, ScalingActive, new Verdict(true, "ValidMetricFound", $"the HPA was able to successfully calculate a replica count from {wanted.Name}"));
        return (wanted, measured);
    }

    /// <summary>The pods of the target; null when it cannot be told which they are, or when another autoscaler has them too.</summary>
    private ScaledPods? PodsOf(NamespacedName key, V2.HorizontalPodAutoscaler autoscaler, Scale scale)
    {
        var text = scale.Status?.Selector;
        if (string.IsNullOrEmpty(text))
        {
            return Refuse("SelectorRequired", "selector is required", "InvalidSelector", "the HPA target's scale is missing a selector");
        }

        if (!LabelRequirements.TryParse(text, out var selector, out var error))
        {
            var message = $"couldn't convert selector into a corresponding internal selector object: {error}";
            return Refuse("InvalidSelector", message, "InvalidSelector", message);
        }

        _selectors[key] = selector;
        List<Pod> pods = [.. _pods(key.Namespace, selector)];
        var others = _selectors.Where(s => s.Key != key && s.Key.Namespace == key.Namespace && pods.Exists(p => s.Value.Matches(p.Metadata.Labels))).Select(s => s.Key).ToList();
        if (others.Count > 0)
        {
            var message = $"pods by selector {text} are controlled by multiple HPAs: [{string.Join(' ', others.Append(key).Select(k => k.ToString()).Order(StringComparer.Ordinal))}]";
            return Refuse("AmbiguousSelector", message, "AmbiguousSelector", message);
        }

        return new ScaledPods(key.Namespace, scale, selector, pods);

        ScaledPods? Refuse(string eventReason, string eventMessage, string reason, string message)
        {
            _events.Event(autoscaler, "Warning", eventReason, eventMessage);
            _events.Event(autoscaler, "Warning", "FailedComputeMetricsReplicas", eventMessage);
            Set(autoscaler.Status!, ScalingActive, new Verdict(false, reason, message));
            return null;
        }
    }

    private void Set(V2.HorizontalPodAutoscalerStatus status, string type, Verdict verdict) => AutoscalerStatus.Set(status, type, verdict, Time.GetUtcNow());
}
