using System.Text.Json.Serialization;
using Trireme.Cluster.Recovery;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Apply;

// The workstation and the release may be different versions, so these messages only ever gain fields.

/// <summary>The standard input of <see cref="HostAgent"/>.</summary>
/// <param name="Action">What to do.</param>
/// <param name="DataDirectory">The host's data directory.</param>
/// <param name="Document">See <see cref="ClusterFile.MachineDocument"/>.</param>
internal sealed record AgentRequest(AgentAction Action, string DataDirectory, string Document)
{
    /// <summary>The other machines that the action concerns.</summary>
    public IReadOnlyList<string> Machines { get; init; } = [];

    public Invitation? Invitation { get; init; }

    /// <summary>The values that the action concerns, by key.</summary>
    public Dictionary<string, string>? Values { get; init; }

    public FileRecord? Record { get; init; }

    public RecoverySource? Source { get; init; }

    /// <summary>The snapshot that was chosen for <see cref="Source"/>. Later ones must not take its place.</summary>
    public string? Snapshot { get; init; }
}

internal enum AgentAction
{
    Inspect,
    Init,
    Join,
    Survey,
    Credentials,
    InviteWorkers,
    InviteServers,
    Revoke,
    Drain,
    Forget,
    Wait,

    // Only a release that knows sections serves the following.
    Update,
    Record,
    Unset,

    // Only a release that restores sites serves the following.
    FindBackup,
    Restore,
    Refill,

    // Only a release that reports MachineFacts.UsesVrrp serves the following.
    ProbeVrrp,
}

internal sealed record AgentReply
{
    /// <summary>Starts the line that holds the reply, which may be secret. All other lines are progress.</summary>
    public const string Prefix = "@reply ";

    public MachineFacts? Machine { get; init; }

    public ClusterFacts? Cluster { get; init; }

    public Invitation? Invitation { get; init; }

    public ClusterCredentials? Credentials { get; init; }

    public BackupFacts? Backup { get; init; }

    /// <summary>The addresses of the servers whose VRRP packets did not arrive.</summary>
    public IReadOnlyList<string>? SilentPeers { get; init; }
}

/// <param name="Address">The address that the host advertises, or would.</param>
/// <param name="Binary">The release's binary for its architecture.</param>
/// <param name="Member">Null if it is not set up.</param>
internal sealed record MachineFacts(string Address, ProgramId Binary, MemberFacts? Member)
{
    /// <summary>False for releases that can apply only hosts and settings.</summary>
    public bool KnowsSections { get; init; }

    public bool RestoresSites { get; init; }

    /// <summary>Whether its <c>virtualIPMode</c> is VRRP. False for releases that cannot probe VRRP.</summary>
    public bool UsesVrrp { get; init; }

    /// <summary>What it lacks for running Ceph.</summary>
    public IReadOnlyList<string>? MissingCephPackages { get; init; }

    /// <summary>What it lacks for a witness's part in storage; null if its release has none.</summary>
    public IReadOnlyList<string>? MissingWitnessPackages { get; init; }

    /// <summary>What it lacks for mounting replicated volumes, beside Ceph's client.</summary>
    public IReadOnlyList<string>? MissingMountPackages { get; init; }
}

/// <summary>What a data directory says.</summary>
/// <param name="Name">The node name.</param>
/// <param name="Role">Its current role.</param>
/// <param name="Authorities">Hashes of the CAs that it trusts. Machines of one cluster share at least one.</param>
internal sealed record MemberFacts(string Name, MachineRole Role, IReadOnlyList<string> Authorities)
{
    public bool CreatedCluster { get; init; }

    /// <summary>Whether <c>init</c> or <c>join</c> began and did not finish.</summary>
    public bool IsIncomplete { get; init; }

    /// <summary>The snapshot from which it has begun to restore the cluster.</summary>
    public string? Restoring { get; init; }

    /// <summary>On a worker, this means that a change of role was interrupted.</summary>
    public bool HasServerKeys { get; init; }

    /// <summary>The keys whose value in the file is not the one in effect.</summary>
    public IReadOnlyList<string> DifferingSettings { get; init; } = [];

    /// <summary>The machine settings that it does not inherit.</summary>
    public Dictionary<string, string>? OwnSettings { get; init; }

    /// <summary>Digests of the files among the settings that it has.</summary>
    public Dictionary<string, string>? Files { get; init; }
}

/// <param name="Id">The UID of <c>kube-system</c>, which outlasts a CA rotation and a restore.</param>
/// <param name="Machines">Its nodes and witnesses.</param>
internal sealed record ClusterFacts(string Id, IReadOnlyList<ClusterMachine> Machines)
{
    /// <summary>Null from a release that knows no sections.</summary>
    public LiveState? State { get; init; }

    /// <summary>Null unless this site was restored from another one's backups.</summary>
    public RecoveryStage? Recovery { get; init; }

    /// <summary>The snapshot of that restore.</summary>
    public string? RestoredFrom { get; init; }
}

internal sealed record ClusterMachine(string Name, string Address, bool IsReady)
{
    /// <summary>What its control plane and its kubelet run.</summary>
    public IReadOnlyList<ProgramId> Binaries { get; init; } = [];
}

/// <summary>The secrets with which machines join.</summary>
internal sealed record Invitation(IReadOnlyList<Uri> Servers, string CaHash, string Token, string? CertificateKey);

/// <param name="ClusterId">See <see cref="ClusterFacts.Id"/>.</param>
/// <param name="Kubeconfig">A server's <c>admin.conf</c>.</param>
/// <param name="RecoveryKey">Null with an external etcd.</param>
/// <param name="Servers">The URL of each API server. The list in <c>admin.conf</c> lags behind a join.</param>
internal sealed record ClusterCredentials(
    string ClusterId,
    string Kubeconfig,
    string? RecoveryKey,
    IReadOnlyList<string> Servers
);

/// <summary>The part of <c>trireme preflight -o json</c> that a plan needs.</summary>
internal sealed record PreflightOutput(IReadOnlyList<string> MissingPackages, IReadOnlyList<PreflightItem> Findings);

internal sealed record PreflightItem(string Check, string Severity, string Message, IReadOnlyList<string> Fix);

/// <summary>The part of <c>trireme config apply -o json</c> that a plan needs. It hides secret values.</summary>
internal sealed record ConfigOutput(IReadOnlyList<ConfigOutputChange> Changes);

internal sealed record ConfigOutputChange(string Key, string From, string To);

/// <summary>The part of <c>trireme upgrade trust list -o json</c> that a plan needs.</summary>
internal sealed record TrustOutput(IReadOnlyList<TrustOutputKey> Keys);

internal sealed record TrustOutputKey(string Fingerprint);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
[JsonSerializable(typeof(AgentRequest))]
[JsonSerializable(typeof(AgentReply))]
[JsonSerializable(typeof(FileRecord))]
[JsonSerializable(typeof(PreflightOutput))]
[JsonSerializable(typeof(ConfigOutput))]
[JsonSerializable(typeof(TrustOutput))]
internal sealed partial class AgentJson : JsonSerializerContext;
