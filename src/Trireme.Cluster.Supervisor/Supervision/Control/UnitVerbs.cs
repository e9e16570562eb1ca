using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision.Control;

/// <summary>What a <see cref="SupervisorRequest"/> can want of components.</summary>
internal static class UnitVerbs
{
    /// <summary>Does it to each, in their order; they are stopped in the reverse one.</summary>
    /// <returns>False when there is no such verb.</returns>
    public static async Task<bool> TryApplyAsync(string verb, List<ComponentUnit> units, CancellationToken cancellationToken)
    {
        switch (verb)
        {
            case "start":
                units.ForEach(u => u.Start());
                break;
            case "stop":
                foreach (var unit in units.AsEnumerable().Reverse())
                {
                    await unit.StopAsync(cancellationToken);
                }

                break;
            case "restart":
                foreach (var unit in units)
                {
                    await unit.RestartAsync(cancellationToken);
                }

                break;
            case "kill":
                units.ForEach(u => u.Send(Signal.Kill));
                break;
            case "pause":
                units.ForEach(u => u.Send(Signal.Stop));
                break;
            case "cont":
                units.ForEach(u => u.Send(Signal.Continue));
                break;
            default:
                return false;
        }

        return true;
    }
}
