using Trireme.Api.Documents;

namespace Trireme.Cluster.Applications;

/// <summary>The newest revision of a release, as <c>helm status</c> reports it.</summary>
/// <param name="Revision">Its number, from 1.</param>
/// <param name="Status">Helm's word, such as <c>deployed</c> or <c>pending-upgrade</c>.</param>
/// <param name="Description">Helm sets the one that it was given only after a success.</param>
/// <param name="UsesServerSideApply">Helm 4 keeps the method of the first install, which may have been Helm 3's.</param>
internal sealed record HelmRelease(int Revision, string Status, string Description, bool UsesServerSideApply)
{
    public bool IsDeployed => Status == "deployed";

    /// <summary>Helm refuses to upgrade it, whether or not the run that set this is still alive.</summary>
    public bool IsPending => Status.StartsWith("pending-", StringComparison.Ordinal);

    public bool IsRollingBack => Status == "pending-rollback";

    public bool IsUninstalled => Status == "uninstalled";

    public static HelmRelease Parse(string json)
    {
        var root = ApiNode.Parse(json).AsObject();
        var info = root?.GetObject("info");
        return new(
            root?.GetInt32("version") ?? 0,
            info?.GetString("status") ?? "",
            info?.GetString("description") ?? "",
            root?.GetString("apply_method") == "ssa"
        );
    }
}
