namespace Trireme.Import.Restoring.Holding;

/// <summary>What keeps a step of a restore from being done.</summary>
/// <param name="Reason">A sentence for the user, without a full stop.</param>
internal sealed record Obstacle(string Reason);
