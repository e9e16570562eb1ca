using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds in the Warning events of pods what their status does not say.</summary>
internal sealed class PodWarnings
{
    private const string ByPod = "pod";
    private const string HookRunning = "PostStartHookRunning";

    // The kubelet repeats a warning at least this often for as long as it applies.
    private static readonly TimeSpan s_lifetime = TimeSpan.FromMinutes(10);

    private readonly TimeProvider _time;
    private readonly PodDiagnosis _diagnosis;
    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<Event> _events;
    private readonly Func<IReadOnlyCollection<Event>> _filling;

    public PodWarnings(ControllerContext context, Action changed)
    {
        _time = context.TimeProvider;
        _diagnosis = new PodDiagnosis(context.Informers);
        _pods = context.Informers.For<Pod>().Indexer;
        var options = new ListOptions { FieldSelector = "type=Warning,involvedObject.kind=Pod" };
        var events = context.Informers.Filtered<Event>(null, options);
        events.AddEventHandler(ResourceEventHandler.When<Event>(IsFilling, changed));
        _events = events.Indexer;
        _events.AddIndex(ByPod, static warning => [KeyOf(warning.Metadata.Namespace, warning.InvolvedObject?.Uid)]);
        _filling = Indices.Subset(_events, VolumeFilling.Reason, IsFilling);
    }

    /// <summary>Adds why a pod does not start, or what kills its container.</summary>
    public Cause Explain(Cause cause)
    {
        if (cause is not { Pod.Metadata: var pod })
        {
            return cause;
        }

        var warnings = Current(_events.ByIndex(ByPod, KeyOf(pod.Namespace, pod.Uid)));
        if (
            cause.Reason is Cause.Starting or Cause.Initializing
            && warnings.FirstOrDefault(BlocksStart) is { Reason: HookRunning } hook
        )
        {
            return new(cause.Reason, $"pod {pod.Name} does not start. {Cause.Truncate(hook.Message)}");
        }

        var detail = cause.Reason switch
        {
            Cause.Starting => warnings.FirstOrDefault(BlocksStart)?.Message,
            Cause.CrashLoop => warnings.Select(FailedProbeOf).FirstOrDefault(probe => probe is not null),
            _ => null,
        };
        return detail is null ? cause : new(cause.Reason, $"{cause.Message}: {Cause.Truncate(detail)}");
    }

    /// <summary>The claims that are nearly full.</summary>
    public IEnumerable<Symptom> Symptoms() =>
        from warning in Current(_filling())
        let pod = _pods.Get(warning.Metadata.Namespace, warning.InvolvedObject?.Name ?? "")
        let claim = VolumeFilling.ClaimOf(Cause.Truncate(warning.Message))
        where pod is not null && !pod.IsTerminal() && VolumeClaims.NamesOf(pod).Contains(claim)
        where IsFromNodeOf(pod, warning)
        select new Symptom(
            Subject.OfReference(PersistentVolumeClaim.Resource.Kind, pod.Metadata.Namespace, claim),
            new(VolumeFilling.Reason, warning.Message ?? ""),
            OutageKind.VolumeFilling
        )
        {
            Dependents = [_diagnosis.ApplicationOf(pod)],
        };

    // An event can name any object, so it counts only for pods of its own namespace.
    private static string KeyOf(string? space, string? uid) => $"{space}/{uid}";

    private static bool IsFilling(Event warning) => warning.Reason == VolumeFilling.Reason;

    // Any node can write an event about any pod, but only in its own name.
    private static bool IsFromNodeOf(Pod pod, Event warning) =>
        pod.Spec?.NodeName is { Length: > 0 } node && warning.Source?.Host == node;

    private static bool BlocksStart(Event warning) =>
        warning.Reason == HookRunning
        || (
            warning.Reason != "FailedScheduling"
            && warning.Reason?.StartsWith("Failed", StringComparison.Ordinal) == true
        );

    // A probe's output belongs to the workload, and stays out of notifications.
    private static string? FailedProbeOf(Event warning) =>
        Cause.Truncate(warning.Message).Split(' ', 3) switch
        {
            ["Liveness", "probe", _] => "its liveness probe fails",
            ["Startup", "probe", _] => "its startup probe fails",
            _ => null,
        };

    private IEnumerable<Event> Current(IEnumerable<Event> warnings) =>
        warnings
            .Where(warning => _time.GetUtcNow() - warning.LastTimestamp < s_lifetime)
            .OrderByDescending(warning => warning.LastTimestamp);
}
