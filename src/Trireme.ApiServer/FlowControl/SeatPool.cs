namespace Trireme.ApiServer.FlowControl;

/// <summary>The idle seats that priority levels lend to each other.</summary>
/// <remarks>
/// A lender never waits for its own seats: when it gets busy, new loans stop and running ones finish. The counts are
/// read without the levels' locks, so concurrent borrowers can each take one seat too many.
/// </remarks>
internal sealed class SeatPool
{
    private volatile PriorityLevel[] _levels = [];

    public bool HasIdleSeat => _levels.Sum(Balance) > 0;

    public void SetLevels(IEnumerable<PriorityLevel> levels) => _levels = [.. levels];

    // Negative for a borrower. Exempt requests borrow nothing.
    private static int Balance(PriorityLevel level)
    {
        var spare = Math.Min(level.Lendable, level.Concurrency - level.Running);
        return level.IsExempt ? Math.Max(0, spare) : spare;
    }
}
