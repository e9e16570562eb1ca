using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Publishes the <see cref="OutageReport"/>, from which the supervisors send notifications.</summary>
internal sealed class OutageController : Controller
{
    /// <summary>A label or annotation of a namespace; "false" leaves its objects out.</summary>
    public const string NotifyKey = "trireme.dev/notify";

    private static readonly NamespacedName s_report = new(OutageReport.Namespace, OutageReport.Name);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    private readonly WorkloadDiagnosis _workloads;
    private readonly NodeDiagnosis _nodes;
    private readonly StorageDiagnosis _storage;
    private readonly RouteDiagnosis _routes;
    private readonly JobDiagnosis _jobs;
    private readonly PodWarnings _warnings;
    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<Namespace> _namespaces;
    private readonly ISharedInformer<ConfigMap> _published;
    private OutageTracker? _tracker;

    // Failed Jobs can stay for weeks, and must not take the places of applications that are down.
    private OutageTracker? _jobTracker;

    public OutageController(ControllerContext context)
        : base("outage-controller", context, workers: 1)
    {
        _pods = context.Informers.For<Pod>();
        _pods.AddEventHandler(ResourceEventHandler.When<Pod>(WorkloadDiagnosis.IsTroubled, Wake));
        _namespaces = context.Informers.For<Namespace>();
        _namespaces.AddEventHandler(ResourceEventHandler.When<Namespace>(HasOptedOut, Wake));
        _published = context.Informers.Filtered<ConfigMap>(
            OutageReport.Namespace,
            new ListOptions { FieldSelector = $"metadata.name={OutageReport.Name}" }
        );
        _published.AddEventHandler(ResourceEventHandler.When<ConfigMap>(_ => true, Wake));
        _workloads = new(context);
        _workloads.OnChange(Wake);
        _nodes = new(context, Wake);
        _storage = new(context, Wake);
        _routes = new(context, Wake);
        _jobs = new(context, Wake);
        _warnings = new(context, Wake);
    }

    // A round can look at every pod, and must not take the CPU that a flood of them leaves to this process.
    private TimeSpan Interval => s_interval * Math.Clamp(_pods.Indexer.Count / 5000, 1, 3);

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        var stored = _published.Indexer.Get(OutageReport.Namespace, OutageReport.Name);
        if (_tracker is null || _jobTracker is null)
        {
            var inherited = (OutageReport.Of(stored)?.Outages ?? []).ToLookup(outage =>
                outage.Alert == Outage.AlertOf(OutageKind.JobFailed)
            );
            _tracker = new(Time, inherited[false]);
            _jobTracker = new(Time, inherited[true]) { Overflow = OutageKind.JobFailed };
            _jobs.Inherit(inherited[true]);
        }

        Symptom[] symptoms =
        [
            .. _nodes.Symptoms(),
            .. _storage.Symptoms(),
            .. _workloads.Unavailable(),
            .. _workloads.Stuck(),
            .. _routes.Symptoms(),
            .. _warnings.Symptoms(),
        ];
        var isClusterOff = Context.Options.IsClusterOff();
        var wanted = symptoms
            .Where(symptom => IsWanted(symptom.Subject))
            .Select(symptom =>
                symptom with
                {
                    IsExpected = symptom.IsExpected || isClusterOff,
                    Cause = _warnings.Explain(symptom.Cause),
                    Dependents = [.. symptom.Dependents.Where(IsWanted)],
                }
            );
        var failedJobs = _jobs.Symptoms().Where(symptom => IsWanted(symptom.Subject));
        var inMaintenance = _nodes.InMaintenance();
        var json = new OutageReport(
            Context.Options.Election.Identity,
            [.. _tracker.Update(wanted, inMaintenance), .. _jobTracker.Update(failedJobs, inMaintenance)]
        ).ToJson();
        if (json != stored?.Data?.GetValueOrDefault(OutageReport.Key))
        {
            // The queue's growing back-off must not delay the report after a failed write.
            Queue.AddAfter(s_report, s_interval);
            var map = stored?.Clone()
                ?? new ConfigMap
                {
                    Metadata = new() { Namespace = OutageReport.Namespace, Name = OutageReport.Name },
                };
            map.Data = new() { [OutageReport.Key] = json };
            await (
                stored is null ? Client.CreateAsync(map, cancellationToken) : Client.UpdateAsync(map, cancellationToken)
            );
        }

        // No event says that the storage report has gone stale.
        return new ReconcileResult(_tracker.IsIdle && _jobTracker.IsIdle ? null : Interval).Or(
            _storage.HasReport ? StorageReport.MaxAge + s_interval : null
        );
    }

    protected override void OnTermStarted()
    {
        _tracker = null;
        Queue.Add(s_report);
    }

    private static bool HasOptedOut(Namespace? space) =>
        space?.Metadata.Labels?.GetValueOrDefault(NotifyKey) == "false"
        || space?.Metadata.Annotations?.GetValueOrDefault(NotifyKey) == "false";

    private bool IsWanted(Subject subject) => !HasOptedOut(_namespaces.Indexer.Get(null, subject.Namespace));

    // Changes are batched, and for longer in a large cluster.
    private void Wake() => Queue.AddAfter(s_report, _pods.Indexer.Count < 1000 ? TimeSpan.FromSeconds(1) : Interval);
}
