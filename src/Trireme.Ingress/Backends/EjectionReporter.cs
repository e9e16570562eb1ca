using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Metrics;

namespace Trireme.Ingress.Backends;

internal sealed record EjectionNotice(Member Member, ReplicaChange Change);

/// <summary>Publishes ejections and failing releases as events and metrics.</summary>
internal sealed class EjectionReporter(IEventRecorder events, MetricsRegistry metrics)
{
    private readonly CounterFamily _ejections = metrics.Counter(
        "trireme_ingress_ejections_total",
        "Number of times that a replica was ejected, by reason",
        "reason"
    );

    public void Report(NamespacedName service, EjectionNotice notice)
    {
        var hangs = notice.Member.LastFailure == Outcome.Timeout;
        if (notice.Change is ReplicaChange.Ejected or ReplicaChange.EjectedAgain)
        {
            _ejections.With(hangs ? "timeouts" : "errors").Increment();
        }

        IKubernetesObject regarding = notice.Member.Pod is { } pod
            ? PodOf(service, pod)
            : new Service
            {
                Metadata = new() { Namespace = service.Namespace, Name = service.Name },
            };
        var replica = $"{notice.Member.Target.Name} of Service {service}";
        var fault = hangs ? "does not answer" : "fails";
        var warning = $"The ingress avoids {replica}: it {fault} requests that other replicas serve";
        switch (notice.Change)
        {
            case ReplicaChange.Ejected:
                events.Event(regarding, "Warning", "ReplicaEjected", warning);
                break;
            case ReplicaChange.Failing:
                events.Event(regarding, "Warning", "ReplicaFailing", warning);
                break;
            case ReplicaChange.Recovered:
                events.Event(regarding, "Normal", "ReplicaRecovered", $"The ingress uses {replica} again");
                break;
        }
    }

    /// <summary>The Deployment controller rolls a release back on this event.</summary>
    public void Report(NamespacedName service, ReleaseNotice notice) =>
        events.Event(
            PodOf(service, notice.Pod),
            "Warning",
            FailoverAnnotations.ReleaseFailing,
            string.Create(
                CultureInfo.InvariantCulture,
                $"{100 * notice.Own.FailureRate:0} % of the requests to Service {service.Name} fail, against {100 * notice.Before.FailureRate:0} % before"
            )
        );

    // Always in the Service's namespace: the author of an EndpointSlice can name any other.
    private static Pod PodOf(NamespacedName service, ObjectReference pod) =>
        new()
        {
            Metadata = new()
            {
                Namespace = service.Namespace,
                Name = pod.Name,
                Uid = pod.Uid,
            },
        };
}
