using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.PersistentVolumes;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Outages;

/// <summary>Finds the problems of claims, their backups and replicated storage.</summary>
internal sealed class StorageDiagnosis
{
    // For the first start of Ceph, and for copying data to a disk that has returned.
    private static readonly TimeSpan s_settleTime = TimeSpan.FromMinutes(15);

    private readonly TimeProvider _time;
    private readonly PodDiagnosis _diagnosis;
    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<Node> _nodes;
    private readonly ISharedInformer<ConfigMap> _status;
    private readonly ISharedInformer<PersistentVolume> _volumes;
    private readonly Func<IReadOnlyCollection<PersistentVolumeClaim>> _unbound;
    private readonly Func<IReadOnlyCollection<PersistentVolume>> _withoutBackup;

    public StorageDiagnosis(ControllerContext context, Action changed)
    {
        var informers = context.Informers;
        _time = context.TimeProvider;
        _diagnosis = new PodDiagnosis(informers);
        _nodes = informers.For<Node>().Indexer;
        _pods = informers.For<Pod>().Indexer;
        _pods.AddIndex(EphemeralVolumeController.ByClaim, EphemeralVolumeController.ClaimKeys);
        _status = informers.Filtered<ConfigMap>(
            OutageReport.Namespace,
            new ListOptions { FieldSelector = $"metadata.name={ReplicatedStorage.StatusConfigMap}" }
        );
        _status.AddEventHandler(ResourceEventHandler.When<ConfigMap>(_ => true, changed));
        _volumes = informers.For<PersistentVolume>();
        _volumes.AddEventHandler(ResourceEventHandler.When<PersistentVolume>(LacksBackup, changed));
        _withoutBackup = Indices.Subset(_volumes.Indexer, "troubled", LacksBackup);
        var claims = informers.For<PersistentVolumeClaim>();
        claims.AddEventHandler(ResourceEventHandler.When<PersistentVolumeClaim>(IsUnbound, changed));
        _unbound = Indices.Subset(claims.Indexer, "troubled", IsUnbound);
    }

    public bool HasReport => _status.Indexer.Count > 0;

    public IEnumerable<Symptom> Symptoms()
    {
        // A pod that waits for a claim names it as its own cause.
        var claims =
            from claim in _unbound()
            let subject = Subject.Of(claim)
            where _diagnosis.LacksVolume(claim) && !UsersOf(subject).Any(WorkloadDiagnosis.IsTroubled)
            select new Symptom(
                subject,
                new(Cause.VolumePending, $"the claim is {claim.Status?.Phase}"),
                OutageKind.VolumeStuck
            );
        var backups =
            from volume in _withoutBackup()
            let problem = volume.Metadata.Annotations![ReplicatedStorage.BackupProblemAnnotation]
            select new Symptom(ClaimOf(volume), new("BackupFailed", problem), OutageKind.VolumeBackupFailed)
            {
                Root = Subject.Part("Volume backups"),
                Dependents = ApplicationsOn([volume]),
            };
        var ceph = _status.Indexer.List().SelectMany(map => SymptomsOf(StorageReport.Of(map, _time.GetUtcNow())));
        return claims.Concat(backups).Concat(ceph);
    }

    private static bool IsUnbound(PersistentVolumeClaim claim) => claim.Status?.Phase != "Bound";

    private static bool LacksBackup(PersistentVolume volume) =>
        volume.Status?.Phase == "Bound"
        && volume.Metadata.Annotations?.ContainsKey(ReplicatedStorage.BackupProblemAnnotation) == true;

    private static Subject ClaimOf(PersistentVolume volume) =>
        new(
            PersistentVolumeClaim.Resource.Kind,
            volume.Spec?.ClaimRef?.Namespace ?? "",
            volume.Spec?.ClaimRef?.Name ?? ""
        );

    private IEnumerable<Symptom> SymptomsOf(StorageReport report)
    {
        if (report.Usage is ({ Percent: >= StorageUsage.WarningPercent } or { FillsSoon: true }) and var usage)
        {
            var space =
                $"a disk of replicated storage is {usage.Percent}% full, and writes block at {usage.LimitPercent}%"
                + (usage.FillsSoon ? ", within a week at its current growth" : "");
            yield return new(Subject.Part("Storage space"), new("StorageFilling", space), OutageKind.StorageFilling);
        }

        // Damage can last for days, and its alert must not stand in for that of a disk which fails meanwhile.
        if (report.Problems.Contains(StorageReport.DamageProblem))
        {
            var damage = new Cause("DataDamaged", "some data of replicated storage is damaged and not yet repaired");
            yield return new(Subject.Part("Stored data"), damage, OutageKind.StorageDegraded);
            report = report with { Problems = [.. report.Problems.Except([StorageReport.DamageProblem])] };
        }

        if (report.State == StorageState.Healthy)
        {
            yield break;
        }

        var disks = report.Disks.Where(disk => !disk.Up).Select(disk => (disk.Node, Name: $"osd.{disk.Osd}"));
        var monitors = report
            .Monitors.Where(monitor => !monitor.InQuorum)
            .Select(monitor => (monitor.Node, Name: "the monitor"));
        var down = disks.Concat(monitors).ToList();
        var message =
            $"the state of replicated storage is {report.Summary}"
            + string.Concat(down.Select(part => $"; {part.Name} on {part.Node} is down"));
        var isDegraded = report.State == StorageState.Degraded;
        var failures = down.ConvertAll(part => NodeDiagnosis.FailureOf(_nodes.Get(null, part.Node)));
        var blamed = isDegraded && !failures.Contains(null) ? failures.FirstOrDefault() : null;
        var isSettling = report.CopySets.Count == 0 || (isDegraded && down.Count == 0 && report.Problems.Count == 0);
        var kind = isDegraded ? OutageKind.StorageDegraded : OutageKind.StorageUnavailable;
        yield return new Symptom(Subject.Storage, new(blamed?.Reason ?? kind.ToString(), message, blamed?.Node), kind)
        {
            Instance = isSettling ? "settling" : null,
            Dependents = ApplicationsOn(
                _volumes.Indexer.List().Where(volume => volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver)
            ),
        }.WithDelayOfAtLeast(isSettling ? s_settleTime : TimeSpan.Zero);
    }

    private IEnumerable<Pod> UsersOf(Subject claim) =>
        _pods
            .ByIndex(EphemeralVolumeController.ByClaim, $"{claim.Namespace}/{claim.Name}")
            .Where(pod => !pod.IsTerminal());

    private List<Subject> ApplicationsOn(IEnumerable<PersistentVolume> volumes) =>
        [.. volumes.Select(ClaimOf).SelectMany(UsersOf).Select(_diagnosis.ApplicationOf).Distinct()];
}
