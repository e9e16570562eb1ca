using System.Text.RegularExpressions;
using Trireme.Cluster.Registries;

namespace Trireme.Cluster;

/// <summary>How the cluster's value of a setting relates to a machine's own.</summary>
public enum SettingKind
{
    /// <summary>The same on all machines. The latest change wins, whether cluster-wide or in config.yaml.</summary>
    Cluster,

    /// <summary>A default for the machines that do not set it themselves.</summary>
    MachineDefault,

    /// <summary>Has no cluster-wide value.</summary>
    Machine,

    /// <summary>The content of a file in the data directory. The latest change wins.</summary>
    File,
}

/// <summary>A setting as <c>trireme config set</c> knows it. The key <c>KEY@NAME</c> is for one machine.</summary>
public sealed partial record ClusterSetting(string Key, SettingKind Kind, string Meaning)
{
    public const string AcmeEnvironmentKey = "acmeEnvironment";
    public const string AuthorizationKey = "authorizationConfig";
    public const string ContainerdKey = "containerdConfig";
    public const string RegistriesKey = "registries";
    public const string S3CredentialsKey = "s3Credentials";

    internal const string WebhookKey = "webhooks/[A-Za-z0-9][-A-Za-z0-9_.]{0,99}";

    /// <summary>All settings except the files in <c>webhooks/</c>, whose names the operator chooses.</summary>
    public static IReadOnlyList<ClusterSetting> All { get; } =
    [
        .. MachineConfig.Describe(),
        ApiServerFile(
            "authenticationConfig",
            "authentication.yaml",
            "AuthenticationConfiguration of the API servers, for OIDC issuers"
        ),
        ApiServerFile(
            AuthorizationKey,
            "authorization.yaml",
            "AuthorizationConfiguration of the API servers, for webhooks"
        ),
        ApiServerFile("auditPolicy", "audit-policy.yaml", "Audit Policy of the API servers"),
        ApiServerFile("tracingConfig", "tracing.yaml", "TracingConfiguration of the API servers"),
        new(RegistriesKey, SettingKind.File, "Mirrors, credentials and CAs of image registries")
        {
            FileName = "registries.yaml",
            IsSecret = true,
        },
        new(ContainerdKey, SettingKind.File, "TOML drop-in for containerd")
        {
            FileName = "containerd.d/50-cluster.toml",
            IsSecret = true, // it can hold registry credentials
            Restarts = ["containerd"],
        },
        new("credentialProviders", SettingKind.File, "CredentialProviderConfig of the kubelets")
        {
            FileName = RegistryFiles.ProvidersFile,
            IsSecret = true,
        },
        new(S3CredentialsKey, SettingKind.File, "Access key for a snapshot target in S3")
        {
            FileName = "s3-credentials",
            IsSecret = true,
            ServersOnly = true,
        },
        new(AcmeEnvironmentKey, SettingKind.File, "NAME=VALUE lines for lego, such as a DNS provider's credentials")
        {
            FileName = MachineConfig.AcmeEnvironmentFile,
            IsSecret = true,
            ServersOnly = true,
        },
        new("encryptionConfig", SettingKind.File, "EncryptionConfiguration of the API servers")
        {
            FileName = "encryption.yaml",
            IsSecret = true,
            ServersOnly = true,
            FixedBecause = "a rollback could remove a key that stored data needs. Edit encryption.yaml on each server",
        },
    ];

    /// <summary>The flag of the setup commands that sets it, such as <c>--virtual-ip IP</c>; null if there is none.</summary>
    public string? Flag { get; init; }

    /// <summary>What a server has unless it is set; empty if that is nothing, or the meaning explains it.</summary>
    public string Default { get; init; } = "";

    /// <summary>The words of which its value consists; empty if they are not a fixed set.</summary>
    public IReadOnlyList<string> Choices => Syntax.Choices;

    /// <summary>What a change does to a running cluster, for people.</summary>
    public string Effect =>
        this switch
        {
            { FixedBecause: { } reason } => $"Refused: {reason}",
            { Restarts.Count: > 0 } => $"Restarts {string.Join(", ", Restarts)}",
            { IsApiServerFile: true } => "No restart; servers take turns",
            _ => "No restart",
        };

    internal SettingSyntax Syntax { get; init; } = SettingSyntax.Text;

    /// <summary>Whether the value is kept out of output, command lines and ConfigMaps.</summary>
    public bool IsSecret { get; init; }

    public bool ServersOnly { get; init; }

    /// <summary>The components that read it only at startup.</summary>
    public IReadOnlyList<string> Restarts { get; init; } = [];

    /// <summary>Why it cannot be changed on a running cluster; null if it can.</summary>
    public string? FixedBecause { get; init; }

    /// <summary>The path of a file, relative to the data directory.</summary>
    public string? FileName { get; init; }

    /// <summary>Whether API servers reload it. That needs no restart, but can lock clients out.</summary>
    public bool IsApiServerFile { get; init; }

    /// <summary>The setting of a key, with or without a machine's name; null if it is unknown.</summary>
    public static ClusterSetting? Find(string key)
    {
        var name = key.Split('@')[0];
        if (!WebhookFile().IsMatch(name))
        {
            return All.FirstOrDefault(setting => setting.Key == name);
        }

        // The API server follows a kubeconfig, but not the CA file that it names.
        var isKubeconfig = name.EndsWith(".conf", StringComparison.Ordinal);
        return ApiServerFile(name, name, "A webhook's kubeconfig, or a file that it names") with
        {
            IsSecret = true,
            Restarts = isKubeconfig ? [] : ["apiserver"],
        };
    }

    /// <summary>The machine that a key is for; null if it is for all.</summary>
    public static string? MachineOf(string key) => key.Split('@', 2) is [_, var machine] ? machine : null;

    /// <summary>A value as it may be printed. A setting of a newer version may be secret.</summary>
    public static string Printable(string key, string value) =>
        value.Length == 0 || Find(key) is { IsSecret: false } ? value : MachineConfig.Hidden;

    /// <summary>Whether a machine uses a key.</summary>
    public static bool Concerns(string key, string machine, MachineRole role) =>
        Find(key) is { FixedBecause: null } setting && setting.IsSentTo(role) && (MachineOf(key) ?? machine) == machine;

    /// <summary>Whether machines of a role may read the value. A witness reads it unencrypted from etcd.</summary>
    public bool IsSentTo(MachineRole role) =>
        role switch
        {
            MachineRole.Server => true,
            MachineRole.Worker => !ServersOnly,
            _ => !ServersOnly && !IsSecret,
        };

    /// <summary>Whether a change can disrupt a machine of this role.</summary>
    public bool NeedsTurnOn(MachineRole role) =>
        role switch
        {
            MachineRole.Server => IsApiServerFile || Restarts.Count > 0,
            MachineRole.Worker => Restarts.Any(component => component is "containerd" or "kubelet" or "proxy"),
            _ => Restarts.Contains("etcd"),
        };

    private static ClusterSetting ApiServerFile(string key, string fileName, string meaning) =>
        new(key, SettingKind.File, meaning)
        {
            FileName = fileName,
            ServersOnly = true,
            IsApiServerFile = true,
        };

    [GeneratedRegex($@"\A{WebhookKey}\z")]
    private static partial Regex WebhookFile();
}
