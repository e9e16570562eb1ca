using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Storage;

namespace Trireme.Cluster.Turns;

/// <summary>What the conductor does for some kinds of rollout.</summary>
internal interface IRolloutProcedure
{
    /// <summary>Takes one step, which any server can repeat. The conductor stores the result.</summary>
    Task<Rollout> AdvanceAsync(Rollout rollout, RolloutStep step, CancellationToken cancellationToken);

    /// <summary>Reports a step that has been stored.</summary>
    void Announce(Rollout before, Rollout after) { }
}

/// <summary>The cluster as the conductor saw it for one step. The machines were read after the rollouts.</summary>
/// <remarks>With an external etcd, there are no members and no gate.</remarks>
internal sealed record RolloutStep(
    RolloutSet Rollouts,
    IReadOnlyList<TurnMachine> Machines,
    IReadOnlyList<EtcdMember> Members,
    IApiClient Client,
    TurnGate? Gate,
    PhaseTimer Timer
)
{
    public bool IsPaused { get; init; }

    public IRevisionedStore? Etcd => Gate?.Store;

    public IEnumerable<Node> Nodes => Machines.Select(machine => machine.Node).OfType<Node>();

    public IEnumerable<string> Witnesses => Machines.Where(m => m.Node is null).Select(m => m.Name);
}
