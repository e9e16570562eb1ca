namespace Trireme.Bench.Scheduler;

/// <summary>One line of the report.</summary>
/// <param name="Name">The shape.</param>
/// <param name="Pods">How many were measured.</param>
/// <param name="Elapsed">By the clock.</param>
/// <param name="Processes">The processor time that each took meanwhile.</param>
/// <param name="Allocated">Bytes that the scheduler allocated; null when it cannot be asked.</param>
internal sealed record Figures(string Name, int Pods, TimeSpan Elapsed, IReadOnlyList<(string Name, TimeSpan Time)> Processes, long? Allocated)
{
    public override string ToString() =>
        $"{Name,-24} {Pods,6} pods {Pods / Elapsed.TotalSeconds,7:0}/s  each:"
        + string.Concat(Processes.Select(p => $" {p.Name} {p.Time.TotalMicroseconds / Pods,5:0} us,"))
        + (Allocated is { } bytes ? $" {bytes / 1024.0 / Pods:0.0} KiB allocated" : " allocation not known");
}
