namespace Trireme.Cluster.Sections;

/// <summary>Describes settings as fields, so that they are compared and rehearsed like the sections.</summary>
internal static class SettingFields
{
    // These name no host, program or path, do not touch the shared kernel, and do not depend on a machine's size.
    private static readonly HashSet<string> s_safeInLab =
    [
        "auditPolicy",
        "disable",
        "etcdQuota",
        "featureGates",
        "imageMirror",
        "ingress",
        "ingressAccessLog",
        "maxPods",
        "nodeLocalDNS",
        "notifyAfter",
        "notifyClusterName",
        "overlay",
        "podMaxPIDs",
        "podSecrets",
        "podSecurity",
        "proxyHealthz",
        "rebootWindow",
        "replaceAfter",
        "runtimeConfig",
        "schedulable",
        "snapshotInterval",
        "snapshotKeep",
        "snapshotKeepFor",
        "zone",
    ];

    private static readonly MachineConfig s_defaults = MachineConfig.ParseWishes(null, "");

    public static SectionField? Find(string key)
    {
        if (ClusterSetting.Find(key) is not { } setting)
        {
            return null;
        }

        var isFile = setting.Kind == SettingKind.File;
        return new(setting.Key, "", FieldSyntax.Text)
        {
            IsHidden = isFile || setting.IsSecret,
            KeptBecause = setting.FixedBecause ?? DataAtRisk(setting.Key),
            InLab = LabRuleOf(setting.Key),
            Respell = value => isFile || value.Length == 0 ? value : Usual(setting.Key, value),
        };
    }

    private static string Usual(string key, string value)
    {
        var usual = s_defaults.WithValues([KeyValuePair.Create(key, value)]).ValueOf(key);
        return usual == s_defaults.ValueOf(key) ? "" : usual;
    }

    private static string? DataAtRisk(string key) =>
        key switch
        {
            "snapshotKeep" or "snapshotKeepFor" or "snapshotInterval" =>
                "the default may delete backups. To accept that, set it to null",
            "trashRetention" => "the default may empty the trash. To accept that, set it to null",
            "snapshotTarget" => "volume backups would end. To accept that, set it to null",
            MachineConfig.VirtualIPKey => "clients use it. To remove it, set it to null",
            "etcdServers" or "etcdCAFile" or "etcdCertFile" or "etcdKeyFile" => "the cluster's data is in that etcd",
            _ => null,
        };

    private static LabRule LabRuleOf(string key) =>
        key switch
        {
            "snapshotTarget" => (_, lab) => [KeyValuePair.Create("", lab.BackupDirectory)],
            _ when s_safeInLab.Contains(key) => SectionField.Unchanged,
            _ => (_, _) => [],
        };
}
