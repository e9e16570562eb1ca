using Trireme.Api.Pods;
using Trireme.Cluster.Disruptions;

namespace Trireme.Cluster.Shutdowns;

/// <summary>What one server knows about a shutdown.</summary>
/// <param name="Boot">Its own boot ID.</param>
/// <param name="InStage">How long it has seen the current stage with a quorum.</param>
/// <param name="Stopped">The nodes that have stopped their pods.</param>
/// <param name="AllUpFor">How long every awaited machine has been up.</param>
internal sealed record ShutdownFacts(string Boot, TimeSpan InStage, IReadOnlySet<string> Stopped, TimeSpan AllUpFor)
{
    /// <summary>What the nodes have reported that have stopped at least the pods that go first.</summary>
    public IReadOnlyDictionary<string, PodStopReport> Reports { get; init; } = new Dictionary<string, PodStopReport>();
}

/// <summary>Decides the next stage of a shutdown. Every server runs it, and a compare-and-swap picks one result.</summary>
/// <remarks>
/// No machine powers off before all nodes have unmounted their volumes, unless their time is up. No stage waits without
/// a limit, so a pause that a shutdown began always ends.
/// </remarks>
internal static class ShutdownPolicy
{
    // Ceph and the applications need a moment after their machines.
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(90);

    private const int MaxKilled = 20;

    // Workers learn of the order this much later than servers.
    private static readonly TimeSpan s_relayTime = TimeSpan.FromSeconds(6);

    // A server that crashed during the shutdown must not end it for the others, which are about to power off.
    private static readonly TimeSpan s_powerOffTime = TimeSpan.FromSeconds(25);

    /// <returns>The order as it should be; null when it is over.</returns>
    public static ShutdownOrder? Next(ShutdownOrder order, ShutdownFacts facts)
    {
        if (order.Stage == ShutdownStage.Starting)
        {
            return facts.AllUpFor >= SettleTime || facts.InStage >= order.StartTimeout ? null : order;
        }

        var hasRestarted = !order.Stops(facts.Boot);
        var starting = order with { Stage = ShutdownStage.Starting };
        if (order.Stage == ShutdownStage.PoweringOff)
        {
            // Machines that could not power off must not keep their pods stopped for ever.
            return facts.InStage >= (hasRestarted ? s_powerOffTime : order.StartTimeout) ? starting : order;
        }

        if (hasRestarted)
        {
            // Either the power failed early, or this server alone has crashed and the others are still stopping.
            return facts.InStage.TotalSeconds >= order.TimeoutSeconds ? starting : order;
        }

        var nodes = order
            .Machines.Where(machine => machine is { IsNode: true, WasUp: true })
            .Select(machine => machine.Name)
            .ToList();
        string[] late = [.. nodes.Except(facts.Stopped)];
        return late.Length == 0 || facts.InStage >= order.PodTime + s_relayTime
            ? order with
            {
                Stage = ShutdownStage.PoweringOff,
                Late = late,
                Killed = [.. facts.Reports.Values.SelectMany(report => report.Killed).Order().Take(MaxKilled)],
            }
            : order with
            {
                HaveClientsStopped = order.HaveClientsStopped || nodes.TrueForAll(facts.Reports.ContainsKey),
            };
    }

    /// <summary>Whether a machine powers off now.</summary>
    /// <param name="order">Its last known state.</param>
    /// <param name="sawPodsStopping">False if the order arrived so late that the machine's pods still run.</param>
    /// <param name="known">How long the machine has known the order.</param>
    public static bool IsTimeToPowerOff(ShutdownOrder order, bool sawPodsStopping, TimeSpan known) =>
        (order.Stage == ShutdownStage.PoweringOff && sawPodsStopping) || known >= order.PodTime + (2 * s_relayTime);
}
