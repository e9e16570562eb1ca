using Trireme.Api;

namespace Trireme.Client.LeaderElection;

/// <summary>For which Lease to campaign, as whom, and how patiently.</summary>
public sealed record LeaderElectionOptions
{
    public string Namespace { get; init; } = "kube-system";

    /// <summary>Name of the Lease, for example <c>kube-scheduler</c>.</summary>
    public required string Name { get; init; }

    /// <summary>Unique per process life, <c>HOST_UUID</c> when nothing is said: a restarted process is another candidate.</summary>
    public string Identity { get; init; } = NewIdentity(Environment.MachineName);

    /// <summary>Of the candidate's program. The oldest leads: what it writes, all API servers and all its successors understand.</summary>
    public Version Version { get; init; } = Version.Parse(ProductVersion.Trireme);

    /// <summary>How long after the last renewal it saw another candidate waits before it takes the Lease.</summary>
    /// <remarks>Shorter than upstream's 15 s, so that another acts within 5 s of a crash.</remarks>
    public TimeSpan LeaseDuration { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>How long a leader that cannot renew goes on; less than <see cref="LeaseDuration"/>, so that it has stopped when another starts.</summary>
    public TimeSpan RenewDeadline { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Pause between tries to acquire or renew.</summary>
    public TimeSpan RetryPeriod { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Identity of a new process: <paramref name="hostName"/> and something that no other process has.</summary>
    public static string NewIdentity(string hostName) => $"{hostName}_{Guid.NewGuid()}";

    /// <summary>The host of such an identity, which Kubernetes' own components write alike; all of any other.</summary>
    public static string HostOf(string identity) => identity.Split('_')[0];
}
