using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds failing routes and replicas in the events of the ingress.</summary>
internal sealed class RouteDiagnosis
{
    private const string RouteFailing = "RouteFailing";
    private const string ReplicaFailing = "ReplicaFailing";
    private const string CertificateFailing = "CertificateFailing";

    // The ingress repeats a failure sooner than this, unless it has died.
    private static readonly TimeSpan s_lifetime = TimeSpan.FromMinutes(15);

    // Without requests, the ingress takes five minutes to call a route recovered.
    private static readonly TimeSpan s_idleRecovery = TimeSpan.FromMinutes(5);

    private readonly TimeProvider _time;
    private readonly PodDiagnosis _diagnosis;
    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<Service> _services;
    private readonly ISharedInformer<Event> _events;

    public RouteDiagnosis(ControllerContext context, Action changed)
    {
        _time = context.TimeProvider;
        _diagnosis = new PodDiagnosis(context.Informers);
        _pods = context.Informers.For<Pod>().Indexer;
        _services = context.Informers.For<Service>().Indexer;
        var options = new ListOptions { FieldSelector = $"source={ClusterDefaults.IngressEventSource}" };
        _events = context.Informers.Filtered<Event>(null, options);
        _events.AddEventHandler(ResourceEventHandler.When<Event>(IsVerdict, changed));
    }

    public IEnumerable<Symptom> Symptoms()
    {
        // Any number of events can name one Service, whose pods are then listed only once.
        var backends = new Dictionary<Service, Backends>();
        return _events
            .Indexer.List()
            .Where(verdict => IsVerdict(verdict) && _time.GetUtcNow() - verdict.LastTimestamp < s_lifetime)
            .OrderByDescending(verdict => verdict.LastTimestamp)
            .DistinctBy(verdict => (SubjectOf(verdict), IsOfCertificate(verdict) ? null : $"{verdict.Source?.Host}"))
            .Select(verdict =>
                verdict.Reason switch
                {
                    RouteFailing => OfRoute(verdict, backends),
                    ReplicaFailing => OfReplica(verdict),
                    CertificateFailing => new(
                        SubjectOf(verdict),
                        new(CertificateFailing, verdict.Message ?? ""),
                        OutageKind.CertificateFailing
                    ),
                    _ => null,
                }
            )
            .OfType<Symptom>();
    }

    private static bool IsVerdict(Event verdict) =>
        verdict.Reason is RouteFailing or ReplicaFailing or "RouteRecovered" or "ReplicaRecovered"
        || IsOfCertificate(verdict);

    // One server speaks for all about these.
    private static bool IsOfCertificate(Event verdict) => verdict.Reason is CertificateFailing or "CertificateIssued";

    private static Subject SubjectOf(Event verdict) =>
        Subject.OfReference(verdict.InvolvedObject?.Kind, verdict.Metadata.Namespace, verdict.InvolvedObject?.Name);

    private Symptom OfRoute(Event verdict, Dictionary<Service, Backends> known)
    {
        var route = SubjectOf(verdict);
        var service = Cause.Truncate(verdict.Message).Split(' ', '/') is [.., "Service", var space, var name, "fail"]
            ? _services.Get(space, name)
            : null;
        var (application, readySince) = service is null ? default : BackendsOf(service, known);
        return new(route, new(RouteFailing, verdict.Message ?? ""), OutageKind.RouteFailing)
        {
            Root = application ?? route,
            Since = verdict.LastTimestamp,
            IsExpected = readySince > verdict.LastTimestamp && _time.GetUtcNow() - readySince < s_idleRecovery,
        };
    }

    private Backends BackendsOf(Service service, Dictionary<Service, Backends> known)
    {
        if (!known.TryGetValue(service, out var backends))
        {
            var pods = PodsOf(service).OrderBy(pod => pod.Metadata.Name, StringComparer.Ordinal).ToList();
            var readySince = pods.Where(pod => pod.IsReady()).Min(pod => pod.Condition("Ready")?.LastTransitionTime);
            known[service] = backends = new(pods.Select(_diagnosis.ApplicationOf).FirstOrDefault(), readySince);
        }

        return backends;
    }

    private Symptom? OfReplica(Event verdict)
    {
        var subject = SubjectOf(verdict);
        if (subject.Kind != Pod.Resource.Kind)
        {
            return new(subject, new(ReplicaFailing, verdict.Message ?? ""), OutageKind.ReplicaFailing);
        }

        // The ingress forgets a replica that leaves the ready endpoints, and sends no recovery for it.
        if (
            _pods.Get(subject.Namespace, subject.Name) is not { } pod
            || !pod.IsActive()
            || pod.Condition("Ready")?.LastTransitionTime > verdict.LastTimestamp
        )
        {
            return null;
        }

        var cause = _diagnosis.NodeFailureOf(pod)
            ?? new(ReplicaFailing, $"pod {subject.Name} on {pod.Spec?.NodeName}. {Cause.Truncate(verdict.Message)}");
        return new(_diagnosis.ApplicationOf(pod), cause, OutageKind.ReplicaFailing);
    }

    private IEnumerable<Pod> PodsOf(Service? service) =>
        service?.Spec?.Selector is { Count: > 0 } selector
            ? _pods
                .List(service.Metadata.Namespace ?? "")
                .Where(pod =>
                    !pod.IsTerminal()
                    && selector.All(label => pod.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value)
                )
            : [];

    private readonly record struct Backends(Subject? Application, DateTimeOffset? ReadySince);
}
