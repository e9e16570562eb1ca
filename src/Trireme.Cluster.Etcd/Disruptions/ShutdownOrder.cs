using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trireme.Cluster.Disruptions;

[JsonConverter(typeof(JsonStringEnumConverter<ShutdownStage>))]
public enum ShutdownStage
{
    /// <summary>Nodes stop their pods and unmount their volumes, while Ceph and etcd still serve them.</summary>
    StoppingPods,

    PoweringOff,

    /// <summary>A server has started again. Nothing stops any more, and the other machines are awaited.</summary>
    Starting,
}

/// <summary>A machine at the time of a shutdown.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Boot">The order applies to this boot only, so it never turns off a machine that has started again.</param>
/// <param name="IsNode">False for a witness.</param>
/// <param name="WasUp">Only then does the shutdown wait for its pods.</param>
public sealed record ShutdownMachine(string Name, string Boot, bool IsNode, bool WasUp)
{
    /// <summary>The time of an earlier shutdown, if it has been off since.</summary>
    public DateTimeOffset? OffSince { get; init; }

    /// <summary>Whether the next start waits for it.</summary>
    [JsonIgnore]
    public bool IsAwaited => WasUp || OffSince is not null;
}

/// <summary>The order to turn the cluster off. It is part of a pause, which lasts until the machines are back.</summary>
/// <remarks>It is stored in etcd and on each machine: only add fields. Each reader times it on its own clock.</remarks>
public sealed record ShutdownOrder(
    string Id,
    DateTimeOffset Since,
    int TimeoutSeconds,
    int StartTimeoutSeconds,
    ShutdownMachine[] Machines
)
{
    /// <summary>The annotation in which a Node reports how far it has stopped its pods.</summary>
    public const string StoppedAnnotation = "trireme.dev/pods-stopped";

    public const int MinTimeoutSeconds = 60;

    // Ten seconds for the order to arrive, and thirty for Ceph, etcd and the operating system.
    private const int ReservedSeconds = 40;

    public ShutdownStage Stage { get; init; }

    /// <summary>Whether an operator had paused automation before, so that the pause outlasts the order.</summary>
    public bool KeepsPause { get; init; }

    /// <summary>The nodes whose pods had not stopped when the machines began to power off.</summary>
    public string[]? Late { get; init; }

    /// <summary>Some of the pods that the deadline killed within their grace period.</summary>
    public string[]? Killed { get; init; }

    /// <summary>Whether all nodes have stopped the pods that go first, so that servers with data may follow.</summary>
    public bool HaveClientsStopped { get; init; }

    /// <summary>How long a node has for its pods and volumes.</summary>
    [JsonIgnore]
    public TimeSpan PodTime => TimeSpan.FromSeconds(TimeoutSeconds - ReservedSeconds);

    /// <summary>After this long, absent machines count as failed again.</summary>
    [JsonIgnore]
    public TimeSpan StartTimeout => TimeSpan.FromSeconds(StartTimeoutSeconds);

    /// <summary>Null for text that is empty or damaged.</summary>
    public static ShutdownOrder? Parse(string? json) =>
        string.IsNullOrEmpty(json)
            ? null
            : DisruptionJson.TryRead(Encoding.UTF8.GetBytes(json), DisruptionJson.Default.ShutdownOrder);

    public string ToJson() => JsonSerializer.Serialize(this, DisruptionJson.Default.ShutdownOrder);

    /// <summary>When a shutdown turned the machine off; null if none did.</summary>
    public DateTimeOffset? OffSince(string name) =>
        Array.Find(Machines, machine => machine.Name == name) is { IsAwaited: true } found
            ? found.OffSince ?? Since
            : null;

    /// <summary>Whether the machine with this boot ID has to stop.</summary>
    public bool Stops(string boot) =>
        Stage != ShutdownStage.Starting && Array.Exists(Machines, machine => machine.Boot == boot);
}
