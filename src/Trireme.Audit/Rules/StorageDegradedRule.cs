using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StorageDegradedRule()
    : Rule("storage-degraded", "Replicated storage lacks a copy, a disk or a monitor, or its health is unknown.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        if (cluster.Storage.Report is not { State: not StorageState.Healthy } report)
        {
            yield break;
        }

        var isDown = report.State == StorageState.Unavailable;
        yield return new Finding(
            isDown && cluster.Storage.Users.Count > 0 ? Level.Critical : Level.Warning,
            Subject.Of("replicated storage"),
            report.Summary,
            isDown ? "replicated volumes, now" : "replicated volumes, if another node fails",
            UntilRepair,
            Mend.Run("Start or replace the missing nodes and disks", "trireme storage status")
        );
    }
}
