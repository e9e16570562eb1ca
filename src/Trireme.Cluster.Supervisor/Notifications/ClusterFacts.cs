using Trireme.Api;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Turns;

namespace Trireme.Cluster.Notifications;

/// <summary>What a server sees without the API.</summary>
/// <param name="Members">Null if no etcd member answers.</param>
/// <param name="ReadyApiServers">According to the local balancer.</param>
/// <param name="SnapshotFailure">The latest that any server has reported.</param>
internal sealed record LocalFacts(
    IReadOnlyList<EtcdMember>? Members,
    int ReadyApiServers,
    SnapshotFailure? SnapshotFailure
);

/// <summary>What a server last read from the API.</summary>
internal sealed record ClusterFacts
{
    /// <summary>False while the API does not answer. The values are then the last known.</summary>
    public bool IsCurrent { get; init; }

    public int Servers { get; init; }

    public SnapshotRecord? Snapshot { get; init; }

    /// <summary>By machine.</summary>
    public IReadOnlyDictionary<string, CertificateFacts> Certificates { get; init; } =
        new Dictionary<string, CertificateFacts>();

    /// <summary>The machine whose turn it is to reboot or restart, if any.</summary>
    public string? InMaintenance { get; init; }

    /// <summary>Why a rolling reboot has stopped, if it has.</summary>
    public string? RebootProblem { get; init; }

    /// <summary>Why a settings rollout has stopped, if it has.</summary>
    public string? SettingsProblem { get; init; }

    /// <summary>Why an upgrade has stopped, if it has.</summary>
    public string? UpgradeProblem { get; init; }

    /// <summary>Why the last run of <c>virtualIPProgram</c> failed, if it did.</summary>
    public string? FloatingProblem { get; init; }

    /// <summary>The rollout that is in progress, if any.</summary>
    public Rollout? Running { get; init; }

    /// <summary>What the leading controller manager reports; null while that is unknown.</summary>
    public IReadOnlyList<Outage>? Outages { get; init; }

    /// <summary>Why outages would go unnoticed, if they would.</summary>
    public string? ObserverProblem { get; init; }
}
