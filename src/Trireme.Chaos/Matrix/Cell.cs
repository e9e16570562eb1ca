using Trireme.Chaos.Faults;

namespace Trireme.Chaos.Matrix;

/// <summary>One fault of the matrix, and what the cluster must do about it. Times are in seconds.</summary>
/// <param name="Part">What breaks.</param>
/// <param name="Mode">How it breaks.</param>
/// <param name="Description">The fault in a few words.</param>
/// <param name="InjectAsync">Returns once the fault is in effect, or throws <see cref="FaultMissedException"/>.</param>
internal sealed record Cell(
    string Part,
    string Mode,
    string Description,
    Func<Strike, CancellationToken, Task> InjectAsync
)
{
    public const string Hung = "hung";
    public const string Slow = "slow";
    public const string Failing = "failing";
    public const string Flapping = "flapping";

    public string Name => $"{Part}-{Mode}";

    /// <summary>A report names the cause if it has one of these words, and the machine or the shop.</summary>
    public IReadOnlyList<string> Causes { get; init; } = [];

    /// <summary>Whether a condition, event or notification must name the cause even if the clients recover.</summary>
    public bool MustNameCause { get; init; }

    /// <summary>The clients that decide the verdict.</summary>
    public IReadOnlyList<string> Clients { get; init; } = ShopClients.Usual;

    /// <summary>A notification does not excuse missing this.</summary>
    public RecoveryLimit? Limit { get; init; }

    /// <summary>How long the clients must be served before that counts as a recovery.</summary>
    public double StableSeconds { get; init; } = 15;

    /// <summary>Runs before the first cell, and may restart machines.</summary>
    public Func<CancellationToken, Task>? PrepareLabAsync { get; init; }

    /// <summary>Prepares the target and returns its machine; null for the database's node.</summary>
    public Func<CancellationToken, Task<string>>? AimAsync { get; init; }
}

/// <summary>These clients must be served again within this time of the fault's start.</summary>
internal sealed record RecoveryLimit(double Seconds, params IReadOnlyList<string> Clients);
