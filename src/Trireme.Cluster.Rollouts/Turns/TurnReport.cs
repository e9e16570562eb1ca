using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Channels;

namespace Trireme.Cluster.Turns;

/// <summary>What a machine tells the conductor: in an annotation of its Node or, for a witness, in etcd.</summary>
internal sealed record TurnReport(string Boot)
{
    public const string Annotation = RolloutTopic.TurnAnnotation;

    /// <summary>The ID of the turn that it sees as its own. This proves that the report is current.</summary>
    public string? Acknowledged { get; init; }

    /// <summary>Why it has not begun a granted turn.</summary>
    public string? WaitsFor { get; init; }

    public TurnResult? Result { get; init; }

    /// <summary>By kind of rollout.</summary>
    public Dictionary<string, TurnRequest?>? Requests { get; init; }

    public bool NeedsReboot { get; init; }

    /// <summary>Why it cannot reboot itself.</summary>
    public string? RebootObstacle { get; init; }

    public static TurnReport? Of(Node node) =>
        TurnJson.TryRead(node.Metadata.Annotations?.GetValueOrDefault(Annotation), TurnJson.Default.TurnReport);
}

/// <summary>How a machine's action ended: done, skipped or failed.</summary>
internal sealed record TurnResult(string Id, TurnPhase Phase, string? Message = null);
