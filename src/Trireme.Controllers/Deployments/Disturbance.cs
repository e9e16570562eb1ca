namespace Trireme.Controllers.Deployments;

/// <summary>Something that can make a good release fail.</summary>
/// <param name="End">When it ended, or the present if it continues.</param>
/// <param name="Cause">A clause for an event.</param>
internal sealed record Disturbance(DateTimeOffset End, string Cause)
{
    /// <summary>How long disturbances can put off a verdict.</summary>
    public static TimeSpan MaxDelay { get; } = TimeSpan.FromMinutes(30);

    /// <summary>When applications have had the time to reconnect. Only later failures are evidence.</summary>
    public DateTimeOffset Settled => End + TimeSpan.FromMinutes(1);
}
