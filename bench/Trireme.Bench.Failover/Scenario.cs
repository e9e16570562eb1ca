namespace Trireme.Bench.Failover;

internal enum Fault
{
    PowerCut,
    Hang,
    Partition,
}

internal enum Target
{
    Worker,
    EtcdLeader,
    Zone,
}

internal sealed record Scenario(Fault Fault, Target Target)
{
    /// <summary>The name of its row in docs/test-results/failover-times.md.</summary>
    public string Title => $"{FaultName} of {TargetName}";

    private string FaultName => Fault == Fault.PowerCut ? "Power cut" : $"{Fault}";

    private string TargetName =>
        Target switch
        {
            Target.Worker => "a worker",
            Target.EtcdLeader => "the etcd leader",
            _ => "a zone",
        };
}

/// <summary>One run, in seconds. Infinity means that it did not happen before the timeout.</summary>
internal sealed record Result(
    Scenario Scenario,
    double Connections,
    double Deployment,
    double StatefulSet,
    double WithoutRegistry,
    double Spread
)
{
    public double[] Seconds => [Connections, Deployment, StatefulSet, WithoutRegistry, Spread];
}
