using Trireme.Cluster;
using Trireme.Cluster.Supervision;

namespace Trireme.Commands.Components;

/// <summary>The setting <c>disable</c>, as a component receives it.</summary>
internal static class DisableOption
{
    /// <summary>What the supervisor has disabled for this component.</summary>
    public static BuiltIn OfSupervisor() =>
        BuiltInNames.Parse(Environment.GetEnvironmentVariable(MachineComponents.DisableVariable) ?? "");
}
