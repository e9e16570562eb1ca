using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Metrics;

namespace Trireme.Ingress.Backends;

internal sealed record EjectionNotice(Member Member, ReplicaChange Change);

/// <summary>Publishes ejections, retries and failing releases as events and metrics.</summary>
/// <remarks>Retries have their own recorder, so that they cannot use up a pod's allowance for the events behind alerts.</remarks>
internal sealed class EjectionReporter(IEventRecorder events, IEventRecorder retryEvents, MetricsRegistry metrics)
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

        var regarding = PodOrService(service, notice.Member.Pod);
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

    public void Report(NamespacedName service, RetryNotice notice)
    {
        var total = Counted(notice.Counts.Values.Sum(), "request");
        var causes = notice.Counts.OrderBy(count => count.Key).Select(count => Counted(count.Value, NameOf(count.Key)));
        retryEvents.Event(
            PodOrService(service, notice.Pod),
            "Normal",
            "RequestsRetried",
            $"The ingress retried {total} to {notice.Target.Name} of Service {service}: {string.Join(", ", causes)}"
        );
    }

    private static string NameOf(RetryCause cause) =>
        cause switch
        {
            RetryCause.NotConnected => "failed connection",
            RetryCause.BrokenConnection => "broken connection",
            RetryCause.ErrorResponse => "error response",
            RetryCause.Timeout => "timeout",
            RetryCause.FailingSession => "diverted session request",
            _ => throw new ArgumentOutOfRangeException(nameof(cause)),
        };

    private static string Counted(long count, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{count} {noun}{(count == 1 ? "" : "s")}");

    private static IKubernetesObject PodOrService(NamespacedName service, ObjectReference? pod) =>
        pod is not null
            ? PodOf(service, pod)
            : new Service
            {
                Metadata = new() { Namespace = service.Namespace, Name = service.Name },
            };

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
