using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StorageFillingRule()
    : Rule(
        "storage-filling",
        "A disk of replicated storage is over 70% full. At 90%, writes to all replicated volumes block."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        if (cluster.Storage.Report is { Error: null, Usage: { Percent: >= StorageUsage.WarningPercent } usage })
        {
            yield return new Finding(
                usage.Full ? Level.Critical : Level.Warning,
                Subject.Of("replicated storage"),
                $"its fullest disk is {usage.Percent}% full",
                $"writes to all replicated volumes, at {usage.LimitPercent}%",
                "until space is freed or added",
                Mend.Run("Delete claims or snapshots, or add disks", "trireme storage status")
            );
        }
    }
}
