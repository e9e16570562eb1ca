using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Metrics;

namespace Trireme.Ingress.Backends;

internal sealed record EjectionNotice(Member Member, ReplicaChange Change);

/// <summary>Publishes ejections as events and metrics.</summary>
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

        // Always in the Service's namespace: the author of an EndpointSlice can name any other.
        IKubernetesObject regarding = notice.Member.Pod is { } pod
            ? new Pod
            {
                Metadata = new()
                {
                    Namespace = service.Namespace,
                    Name = pod.Name,
                    Uid = pod.Uid,
                },
            }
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
}
