namespace Trireme.Ingress.Backends;

internal enum Standing
{
    Normal,

    /// <summary>It does worse than its siblings, but that may be chance.</summary>
    Suspect,
    Outlier,
}

/// <summary>Compares a replica's results with those of its siblings.</summary>
internal static class OutlierPolicy
{
    public const int TimeoutsInARow = 3;
    public const int FailuresInARow = 4;

    private const int FailuresOnProbation = 2;
    private const double NegligibleRate = 0.02;
    private const double MinExcessRate = 0.03;
    private const double MinOddsRatio = 4;

    // Log-likelihood ratios. Where all replicas fail at times, the test runs all day and chance has more tries.
    private const double EvidenceIfAlone = 9;
    private const double EvidenceAmongFailures = 14;

    /// <param name="own">The replica's results.</param>
    /// <param name="siblings">The results of all others, in the same period.</param>
    /// <param name="hasStreak">Whether its latest requests all failed.</param>
    /// <param name="isOnProbation">Whether it returned from an ejection recently.</param>
    public static Standing Judge(Tally own, Tally siblings, bool hasStreak, bool isOnProbation)
    {
        var areSiblingsWell = siblings.FailureRate <= NegligibleRate;
        var hasWorseOdds = own.Failed * siblings.Served >= MinOddsRatio * siblings.Failed * own.Served;
        var isHarmful = hasStreak || own.FailureRate - siblings.FailureRate >= MinExcessRate;
        if (own.Failed < 1 || siblings.Served < 1 || !hasWorseOdds || !isHarmful)
        {
            return Standing.Normal;
        }

        var hasRelapsed = isOnProbation && own.Failed >= FailuresOnProbation;
        var isObvious = areSiblingsWell && siblings.Served >= 2 && (hasStreak || hasRelapsed);
        var evidence = own.LogLikelihood + siblings.LogLikelihood - (own + siblings).LogLikelihood;
        var needed = siblings.Failed < 1 ? EvidenceIfAlone : EvidenceAmongFailures;
        var isSignificant = own.Failed >= FailuresInARow && evidence >= needed;
        return isObvious || isSignificant ? Standing.Outlier : Standing.Suspect;
    }
}
