using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>Keeps Ceph from rebuilding the data of machines that are only late after a shutdown of the cluster.</summary>
/// <param name="IsSet">Whether Ceph has the flag <c>noout</c>.</param>
/// <param name="IsOurs">Whether a shutdown set it. An operator's flag is left alone.</param>
internal readonly record struct RebuildHold(bool IsSet, bool IsOurs)
{
    public const string OwnerKey = "trireme/holds-rebuilds";
    public const string Flag = "noout";

    /// <summary>The record comes first and goes last, so that no flag is left without one.</summary>
    public CephCommand[] CommandsFor(bool isWanted) =>
        (isWanted, IsSet, IsOurs) switch
        {
            (true, false, _) =>
            [
                new("config-key set") { ["key"] = OwnerKey, ["val"] = "true" },
                new("osd set") { ["key"] = Flag },
            ],
            (false, _, true) => [new("osd unset") { ["key"] = Flag }, new("config-key rm") { ["key"] = OwnerKey }],
            _ => [],
        };
}
