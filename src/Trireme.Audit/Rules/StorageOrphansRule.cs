using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StorageOrphansRule()
    : Rule(
        "storage-orphans",
        "A replicated volume has no PersistentVolume, as after the restore of an older snapshot. Its data is kept."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        if (cluster.Storage.Report is { Error: null, Orphans: { Count: > 0 } orphans })
        {
            yield return new Finding(
                Level.Info,
                Subject.Of("replicated storage"),
                $"has orphaned volumes: {orphans.Select(orphan => orphan.Handle).Listed()}",
                "they take space, and no pod can use them",
                UntilSomebodyActs,
                Mend.Run("Adopt or delete them", "trireme storage orphans list")
            );
        }
    }
}
