using System.Text.Json.Serialization;
using Trireme.Cluster.Channels;

namespace Trireme.Cluster.Upgrades;

/// <summary>What of a machine changes in one turn.</summary>
public enum MachinePart
{
    /// <summary>Of a server: its supervisor, API server, controller manager and scheduler.</summary>
    ControlPlane,

    /// <summary>Kubelet and proxy; of a worker its supervisor too.</summary>
    Node,
}

/// <summary>How far an order has come.</summary>
public enum UpgradeState
{
    /// <summary>Machines take turns.</summary>
    Rolling,

    /// <summary>Every machine that was there runs the program.</summary>
    Done,

    /// <summary>It came to a halt, and <see cref="UpgradeOrder.Reason"/> says why.</summary>
    Failed,
}

/// <summary>Whose turn it is.</summary>
/// <param name="Machine">Name of its Node.</param>
/// <param name="Part">What of it changes.</param>
public sealed record UpgradeTurn(string Machine, MachinePart Part);

/// <summary>The order that all machines run one program: given by an administrator, carried on by the servers, followed by each machine when it has its turn.</summary>
public sealed record UpgradeOrder
{
    /// <summary>The reason of a cancelled order, which earlier releases see as a failed one.</summary>
    internal const string Cancelled = "it was cancelled";

    /// <summary>Tells it from others for the same program, and names its engines: see <see cref="UpgradeTarget"/>.</summary>
    public required string Id { get; init; }

    /// <summary>What machines are to run.</summary>
    public required ProgramId Program { get; init; }

    /// <summary>What most ran before, and get back by <c>trireme upgrade rollback</c>.</summary>
    public ProgramId? Former { get; init; }

    /// <summary>The binary for each architecture. Null once an older version has written the order.</summary>
    public IReadOnlyDictionary<string, ProgramId>? Builds { get; init; }

    /// <summary>The same for <see cref="Former"/>.</summary>
    public IReadOnlyDictionary<string, ProgramId>? FormerBuilds { get; init; }

    public UpgradeState State { get; init; }

    /// <summary>Null between two turns.</summary>
    public UpgradeTurn? Turn { get; init; }

    /// <summary>Why it failed, or what it waits for; null when there is nothing to say.</summary>
    public string? Reason { get; init; }

    /// <summary>What the order installs.</summary>
    public UpgradeTarget Target() => new(Program) { Builds = Builds, Engines = UpgradeTarget.EnginesOf(Id) };

    /// <summary>What a rollback installs.</summary>
    public UpgradeTarget? FormerTarget() => Former is null ? null : new(Former) { Builds = FormerBuilds };

    /// <summary>Whichever of the two includes a binary, as started by that binary; null if neither does.</summary>
    public UpgradeTarget? TargetWith(ProgramId program) =>
        new[] { Target(), FormerTarget() }.FirstOrDefault(t => t?.Includes(program.Hash) == true) is { } target
            ? target with { Program = program }
            : null;

    /// <summary>The order after a failure or a cancellation.</summary>
    internal UpgradeOrder Stop(string reason) => this with { Turn = null, State = UpgradeState.Failed, Reason = reason };

    /// <summary>The order as machines of one architecture follow it; null if it has no binary for them.</summary>
    internal UpgradeOrder? For(string architecture) => Target().For(architecture) is { } program
        ? this with { Program = program, Former = FormerTarget()?.For(architecture) }
        : null;
}

/// <summary>What a machine says of itself, in the annotation <see cref="Annotation"/> of its Node.</summary>
public sealed record ProgramReport
{
    /// <summary>Nodes may write to their own Node only: a machine that lies speaks for itself.</summary>
    public const string Annotation = RolloutTopic.UpgradeAnnotation;

    /// <summary>What runs its control plane; null on a worker.</summary>
    public ProgramId? ControlPlane { get; init; }

    /// <summary>What runs its kubelet and proxy.</summary>
    public required ProgramId Node { get; init; }

    /// <summary>Its CPU architecture; null in versions that ignore <see cref="UpgradeOrder.Builds"/>.</summary>
    public string? Architecture { get; init; }

    /// <summary>The program of an order that it has fetched and that runs there.</summary>
    public ProgramHash? Holds { get; init; }

    /// <summary>Whether it is in the midst of a change, and may go back yet.</summary>
    public bool Changing { get; init; }

    /// <summary>The last order that it could not follow; null when there is none.</summary>
    public UpgradeFailure? Failure { get; init; }

    /// <summary>What runs a part of it; null when it has no such part.</summary>
    public ProgramId? Of(MachinePart part) => part == MachinePart.ControlPlane ? ControlPlane : Node;
}

/// <param name="Order">Id of the order.</param>
/// <param name="Reason">Why the machine does not run what was ordered, for people.</param>
public sealed record UpgradeFailure(string Order, string Reason);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UseStringEnumConverter = true, RespectRequiredConstructorParameters = true, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(UpgradeOrder))]
[JsonSerializable(typeof(ProgramReport))]
[JsonSerializable(typeof(ProgramChoice))]
internal sealed partial class UpgradeJson : JsonSerializerContext;
