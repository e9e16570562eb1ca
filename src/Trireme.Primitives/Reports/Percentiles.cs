namespace Trireme.Primitives.Reports;

/// <summary>How long things took, in milliseconds.</summary>
public sealed record Percentiles(double P50, double P90, double P99, double P999, double Max)
{
    /// <summary>By the nearest rank, to a tenth of a millisecond; null of nothing.</summary>
    public static Percentiles? Of(IEnumerable<double> milliseconds)
    {
        var took = milliseconds.Select(m => Math.Round(m, 1)).Order().ToList();
        return took.Count == 0 ? null : new(Rank(0.5), Rank(0.9), Rank(0.99), Rank(0.999), took[^1]);

        double Rank(double share) => took[(int)Math.Ceiling(share * took.Count) - 1];
    }
}
