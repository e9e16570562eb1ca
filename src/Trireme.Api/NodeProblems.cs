using Trireme.Api.Models.Core.V1;

namespace Trireme.Api;

/// <summary>A job that a node cannot do.</summary>
/// <param name="Type">One of <see cref="NodeProblems.Types"/>.</param>
/// <param name="Reason">The cause, as one CamelCase word.</param>
/// <param name="Message">The evidence and the next step. It stays the same for as long as the cause does.</param>
/// <param name="Since">When it was first reported, on the node's clock.</param>
public sealed record NodeProblem(string Type, string Reason, string Message, DateTimeOffset? Since = null)
{
    /// <summary>The wording that commands, the web UI and notifications share.</summary>
    public override string ToString() => $"{Type} ({Reason}): {Message}";
}

/// <summary>The Node conditions by which a running node reports failed work. Each has one writer.</summary>
/// <remarks>A condition is "True" during the problem, and absent or "False" otherwise.</remarks>
public static class NodeProblems
{
    /// <summary>From the kubelet: the data directory cannot be written or synced.</summary>
    public const string Disk = "DiskProblem";

    /// <summary>From the kubelet: the container runtime does not run containers.</summary>
    public const string Runtime = "RuntimeProblem";

    /// <summary>From the kubelet: a mounted volume cannot be used.</summary>
    public const string Volume = "VolumeProblem";

    /// <summary>From the proxy: pod traffic does not pass between this node and others.</summary>
    public const string Network = "NetworkProblem";

    /// <summary>From the proxy: names are not resolved.</summary>
    public const string Dns = "DNSProblem";

    /// <summary>From the storage agent: this node's part of replicated storage is out of service.</summary>
    public const string Storage = "StorageProblem";

    /// <summary>From the supervisor: a component hangs or keeps exiting.</summary>
    public const string Component = "ComponentProblem";

    /// <summary>From the kubelet: the data disk will soon be full. It is only reported, and none of <see cref="Types"/>.</summary>
    public const string DiskFilling = "DiskFilling";

    /// <summary>A reason of any type: the work succeeds, but late. It never moves pods.</summary>
    public const string Slow = "Slow";

    /// <summary>A reason of any type: the cause may lie outside this node, so it is only reported.</summary>
    public const string DependencyFailing = "DependencyFailing";

    /// <summary>A reason of <see cref="Disk"/> that load cannot cause: the file system is read-only.</summary>
    public const string ReadOnly = "ReadOnly";

    /// <summary>A reason of <see cref="Storage"/> with which none of the node's own volumes work.</summary>
    public const string LinkBroken = "LinkBroken";

    /// <summary>A reason of <see cref="Storage"/>: the node cannot mount volumes, but mounted ones may work.</summary>
    public const string ClientsFailing = "ClientsFailing";

    /// <summary>The key of the NoSchedule taint of a node with a problem. Its value is the problem's type.</summary>
    public const string Taint = "trireme.dev/unhealthy";

    /// <summary>All types. An earlier one can be the cause of a later one.</summary>
    public static IReadOnlyList<string> Types { get; } = [Disk, Network, Runtime, Component, Storage, Volume, Dns];

    /// <summary>Whether a supervisor says that a component hangs or keeps exiting.</summary>
    public static bool IsComponentDown(NodeProblem? problem) => problem is { Type: Component, Reason: not Slow };

    /// <summary>The node's <see cref="Taint"/>, or null.</summary>
    public static Taint? TaintOf(Node node) =>
        node.Spec?.Taints?.Find(taint => taint.Key == Taint && taint.Effect == TaintEffect.NoSchedule);

    /// <summary>The node's current problems, the likeliest cause first.</summary>
    public static IReadOnlyList<NodeProblem> Of(Node node) =>
        [
            .. from type in Types
            from condition in node.Status?.Conditions ?? []
            where condition.Type == type && condition.Status == "True"
            select new NodeProblem(type, condition.Reason ?? "", condition.Message ?? "", condition.LastTransitionTime),
        ];
}
