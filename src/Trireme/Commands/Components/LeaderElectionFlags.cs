using System.CommandLine;
using Trireme.Client.LeaderElection;
using Trireme.Component.Flags;

namespace Trireme.Commands.Components;

/// <summary>The flags of a component of which one at a time acts; their names are Kubernetes'.</summary>
/// <param name="enabled">Whether the component is elected when nothing is said.</param>
/// <param name="defaults">Lease and timings when nothing is said.</param>
internal sealed class LeaderElectionFlags(bool enabled, LeaderElectionOptions defaults)
{
    public Option<bool> Enabled { get; } = new("--leader-elect")
    {
        Description = "Use leader election, so that several replicas can run",
        DefaultValueFactory = _ => enabled,
    };

    public Option<TimeSpan> LeaseDuration { get; } = ComponentFlags.Duration(
        "--leader-elect-lease-duration", defaults.LeaseDuration, "How long candidates wait after the last renewal before taking over");

    public Option<TimeSpan> RenewDeadline { get; } = ComponentFlags.Duration(
        "--leader-elect-renew-deadline", defaults.RenewDeadline, "How long the leader tries to renew before stepping down");

    public Option<TimeSpan> RetryPeriod { get; } = ComponentFlags.Duration(
        "--leader-elect-retry-period", defaults.RetryPeriod, "Interval between attempts to acquire or renew the Lease");

    public Option<string> ResourceName { get; } = new("--leader-elect-resource-name")
    {
        Description = "Name of the Lease",
        DefaultValueFactory = _ => defaults.Name,
    };

    public Option<string> ResourceNamespace { get; } = new("--leader-elect-resource-namespace")
    {
        Description = "Namespace of the Lease",
        DefaultValueFactory = _ => defaults.Namespace,
    };

    /// <summary>The election that a command line asks for.</summary>
    public LeaderElectionOptions Of(ParseResult result) => defaults with
    {
        Namespace = result.GetValue(ResourceNamespace)!,
        Name = result.GetValue(ResourceName)!,
        LeaseDuration = result.GetValue(LeaseDuration),
        RenewDeadline = result.GetValue(RenewDeadline),
        RetryPeriod = result.GetValue(RetryPeriod),
    };

    /// <summary>Adds all of them to a command.</summary>
    public void AddTo(Command command)
    {
        command.Add(Enabled);
        command.Add(LeaseDuration);
        command.Add(RenewDeadline);
        command.Add(RetryPeriod);
        command.Add(ResourceName);
        command.Add(ResourceNamespace);
    }
}
