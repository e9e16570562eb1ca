using Trireme.Api.Documents;

namespace Trireme.Cluster.Applications;

/// <summary>The newest revision of a release, as <c>helm status</c> reports it.</summary>
/// <param name="Revision">Its number, from 1.</param>
/// <param name="Status">Helm's word, such as <c>deployed</c> or <c>pending-upgrade</c>.</param>
/// <param name="Description">Helm sets the one that it was given only after a success.</param>
/// <param name="UsesServerSideApply">Helm 4 keeps the method of the first install, which may have been Helm 3's.</param>
internal sealed record HelmRelease(int Revision, string Status, string Description, bool UsesServerSideApply)
{
    /// <summary>The objects of the revision, as YAML.</summary>
    public string Manifest { get; private init; } = "";

    /// <summary>Whether it is an install that has not succeeded, and has hooks that an upgrade would skip.</summary>
    public bool NeedsInstallHooks { get; private init; }

    public bool IsDeployed => Status == "deployed";

    /// <summary>Helm refuses to upgrade it, whether or not the run that set this is still alive.</summary>
    public bool IsPending => Status.StartsWith("pending-", StringComparison.Ordinal) || IsUninstalling;

    public bool IsUninstalling => Status == "uninstalling";

    public bool IsRollingBack => Status == "pending-rollback";

    public bool IsUninstalled => Status == "uninstalled";

    public static HelmRelease Parse(string json)
    {
        var root = ApiNode.Parse(json).AsObject();
        var info = root?.GetObject("info");
        var status = info?.GetString("status") ?? "";

        // Only an install sets both times at once.
        var isInstall = info?.GetString("first_deployed") == info?.GetString("last_deployed");
        var hasInstallHooks = root?.GetArray("hooks")?.Objects.Any(RunsOnlyOnInstall) == true;
        return new(
            root?.GetInt32("version") ?? 0,
            status,
            info?.GetString("description") ?? "",
            root?.GetString("apply_method") == "ssa"
        )
        {
            Manifest = root?.GetString("manifest") ?? "",
            NeedsInstallHooks = isInstall && hasInstallHooks && status is "pending-install" or "failed",
        };
    }

    private static bool RunsOnlyOnInstall(ApiObject hook)
    {
        var events = hook.GetArray("events")?.Strings.ToHashSet() ?? [];
        return events.Overlaps(["pre-install", "post-install"]) && !events.Overlaps(["pre-upgrade", "post-upgrade"]);
    }
}
