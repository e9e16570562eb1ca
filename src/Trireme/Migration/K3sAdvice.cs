namespace Trireme.Migration;

/// <summary>What to do about the k3s options that have no setting.</summary>
internal static class K3sAdvice
{
    public const string Default = "Trireme has no such setting";

    // A name that ends with a dash stands for all that begin with it.
    private static readonly (string Names, string Advice)[] s_table =
    [
        ("token token-file agent-token agent-token-file cluster-secret", "'trireme init' prints new join commands"),
        ("server", "pass a server of the new cluster to 'trireme join --server'"),
        ("cluster-init", "run 'trireme init' on the first server"),
        ("tls-san", "set virtualIP or controlPlaneEndpoint to the address that clients use"),
        ("data-dir", "pass --data-dir to 'trireme init' or 'trireme join'"),
        ("write-kubeconfig write-kubeconfig-", "copy DATA-DIR/admin.conf"),
        ("cluster-dns", "cluster DNS always has the tenth address of serviceCIDR"),
        ("secrets-encryption", "Secrets are always encrypted"),
        ("private-registry", "run 'trireme config set --from-file registries=PATH'"),
        ("image-credential-provider-", "run 'trireme config set --from-file credentialProviders=PATH'"),
        (
            "etcd-s3-access-key etcd-s3-secret-key etcd-s3-session-token etcd-s3-config-secret",
            "run 'trireme config set --from-file s3Credentials=PATH'"
        ),
        ("flannel-iface", "set advertiseAddress to this machine's address on that interface"),
        ("disable-apiserver disable-controller-manager", "for etcd alone, use 'trireme join --witness'"),
        ("disable-agent", "every server is a node; 'schedulable: false' keeps pods away"),
        ("audit-policy-file", "run 'trireme config set --from-file auditPolicy=PATH'"),
        ("authentication-config oidc-", "run 'trireme config set --from-file authenticationConfig=PATH'"),
        ("authorization-config", "run 'trireme config set --from-file authorizationConfig=PATH'"),
        ("config config-dir", "components read no configuration file: use settings or flags"),
    ];

    public static string? For(string name) =>
        s_table
            .Where(row => row.Names.Split(' ').Any(known => Matches(known, name)))
            .Select(row => row.Advice)
            .FirstOrDefault();

    private static bool Matches(string known, string name) =>
        known.EndsWith('-') ? name.StartsWith(known, StringComparison.Ordinal) : name == known;
}
